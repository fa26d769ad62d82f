"""A hurried admin who always types --yes takes one cluster with two gateways through every irreversible step.

Only real commands are used to put things right, and every version of every file must survive. Run with `-s` to read
what the admin sees.
"""

from __future__ import annotations

import json
import random
import shutil

import grpc
import pytest

from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb import cloud_storage_pb2_grpc as stubs
from support.clients.grpc_user import CALL_S
from support.clusters.settings import LOGGED, UNHURRIED
from support.faults.backdating import wait_offline
from support.processes.program import HOST
from support.servers.remote_nodes import set_up_recovery_code

pytestmark = [pytest.mark.slow, pytest.mark.release]

FIRST = "gateway"
SECOND = "second-gateway"
GENEROUS = {"drive_keep_versions": 100, "drive_trash_days": 365, "cluster_replication_factor": 3}
# No inventory or repair is scheduled during the test, so any that happens was caused by one of its steps.
SETTINGS = {**UNHURRIED, **LOGGED, "upkeep_inventory_s": 36_000, "upkeep_repair_delay_s": 3600}
NO_WEB_APP = {"web_port": 0, "http_port": 0}
DELETING_TASKS = ("old versions", "extra versions", "old trash", "purged trash", "audit", "replication")
VERSIONS = 14
DAY_US = 86_400_000_000


class Site:
    """The cluster, the admin's terminal, and what the users have saved."""

    def __init__(self, cluster, postgres):
        self.cluster = cluster
        self.postgres = postgres
        self.folders = {FIRST: cluster.data, SECOND: cluster.folder / SECOND}
        self.settings = dict(GENEROUS)
        self.saved = {}  # the content of each version, oldest first, by email address and file ID
        self._rng = random.Random(0)

    def start_gateway(self, name, settings=None):
        start = self.cluster.start_gateway if name == FIRST else self.cluster.start_second_gateway
        gateway = start(**NO_WEB_APP, **(self.settings if settings is None else settings))
        assert gateway.is_running, gateway.tail()

    def stop_gateways(self):
        self.cluster.stop(SECOND)
        self.cluster.stop(FIRST)

    def restart_gateways(self, settings=None):
        self.stop_gateways()
        self.start_gateway(FIRST, settings)
        self.start_gateway(SECOND, settings)

    def get_port(self, gateway):
        words = self.cluster.programs[gateway].words
        return words[words.index("--port") + 1]

    def run(self, program, *words, on=FIRST, exit_code=Exit.OK, **settings):
        """Run a command on a gateway's machine. `exit_code=None` accepts any."""
        words = [str(word) for word in words]
        target = {"gateway_host": HOST, "gateway_port": self.get_port(on)}
        result = self.cluster.run(program, "--data-dir", str(self.folders[on]), *words, **target, **settings)
        if "--json" not in words:
            print(f"\n{on}$ cloudgrpc {program} {' '.join(words)}\n{result.stderr}{result.stdout}", end="")
        assert exit_code in {None, result.returncode}, result.stdout + result.stderr
        return result

    def admin(self, *words, **options):
        return self.run("admin", *words, **options)

    def secrets(self, *words, **options):
        return self.run("secrets", *words, **options)

    def doctor(self, on=FIRST):
        return " ".join(self.run("doctor", on=on, exit_code=None).stdout.split())

    def read_json(self, *words, on=FIRST):
        return json.loads(self.admin(*words, "--json", on=on, exit_code=None).stdout)

    def list_warnings(self, on=FIRST):
        return set(self.read_json("--status", on=on)["warning_codes"])

    def wait_for_warning(self, code, on=FIRST):
        self.cluster.wait(lambda: code in self.list_warnings(on), what=code)
        self.admin("--status", on=on, exit_code=None)

    def list_key_ids(self, on=FIRST):
        """Return the gateway's master keys, starting with the one in use."""
        rows = json.loads(self.secrets("list", "--json", on=on).stdout)
        return next(row["fingerprints"] for row in rows if row["name"] == "master")

    def list_wrapping_keys(self):
        return {key_id for (key_id,) in self.cluster.rows("SELECT substr(wrapped_key, 1, 8) FROM account")}

    def save(self, user, name, versions=1):
        for _ in range(versions):
            content = self._rng.randbytes(2000)
            file_id = user.upload(name, content).file_id
            self.saved.setdefault(user.email, {}).setdefault(file_id, []).append(content)
        return file_id

    def list_chunks(self):
        return [chunk_id for (chunk_id,) in self.cluster.rows("SELECT DISTINCT chunk_id FROM extent ORDER BY 1")]

    def wait_until_healthy(self):
        self.cluster.wait(lambda: self.admin("check", "--json", exit_code=None).returncode == Exit.OK, what="repair")

    def wait_until_empty(self, node_id):
        query = f"SELECT 1 FROM copy WHERE node_id = '{node_id}'"
        self.cluster.wait(lambda: not self.cluster.rows(query), what=f"{node_id} to be drained")

    def lose_database(self):
        """Restart the gateways with an empty database."""
        self.stop_gateways()
        self.postgres.drop(self.cluster.database)
        self.cluster.database = self.postgres.fresh_database()
        self.start_gateway(FIRST)
        self.start_gateway(SECOND)

    def check_versions(self, gateways=(FIRST, SECOND)):
        """Download every version through each gateway. Files in the trash are left for the end."""
        trashed = {row[0] for row in self.cluster.rows("SELECT entry_id FROM entry WHERE trashed_at IS NOT NULL")}
        for email, files in self.saved.items():
            token = self.cluster.login(email).token
            for gateway in gateways:
                with grpc.insecure_channel(f"{HOST}:{self.get_port(gateway)}") as channel:
                    for file_id in files.keys() - trashed:
                        assert download_versions(channel, token, file_id, len(files[file_id])) == files[file_id]


def download_versions(channel, token, file_id, count):
    download = stubs.FileServiceStub(channel).DownloadFile
    requests = (pb.DownloadFileRequest(session_token=token, file_id=file_id, version=n + 1) for n in range(count))
    return [b"".join(piece.chunk_data for piece in download(request, timeout=CALL_S)) for request in requests]


def test_every_version_survives_a_hurried_admin(make_cluster, postgres, tmp_path):
    cluster = make_cluster(nodes=0, start=False, database=postgres.fresh_database(), **SETTINGS)
    site = Site(cluster, postgres)
    trashed_id = fill_cluster(site)
    site.admin("backup", tmp_path / "before-rotation")
    site.secrets("backup", tmp_path / "kit")

    old, new = switch_key_on_one_gateway(site)
    remove_key_with_outdated_admin_key(site, old)
    finish_rotation_while_second_gateway_is_stopped(site, old, new)
    start_second_gateway_alone_with_removed_key(site, old, new)
    restore_from_before_rotation(site, tmp_path / "before-rotation", tmp_path / "kit")
    restart_without_settings(site)
    run_gateways_that_disagree(site)
    lower_copies_on_purpose(site)
    removed = remove_offline_nodes_as_lost(site)
    readmit_and_drain(site, *removed)
    restart_node_from_older_folder(site, tmp_path / "older")
    restore_from_before_drain(site, tmp_path / "before-drain")
    drain_without_enough_nodes_or_free_space(site)

    ada = cluster.login("ada@example.org")
    cluster.history.RestoreFile(pb.RestoreFileRequest(session_token=ada.token, file_id=trashed_id), timeout=CALL_S)
    site.check_versions()
    cluster.wait(lambda: site.list_wrapping_keys() == {new}, what="rewrapping")
    site.wait_until_healthy()
    site.admin("--status")
    site.stop_gateways()
    postgres.drop(cluster.database)


def fill_cluster(site):
    """Save more versions and older trash than the default settings keep. Return the ID of the file in the trash."""
    cluster = site.cluster
    site.start_gateway(FIRST)
    cluster.start_nodes("node1", "node2", "node3", "node4")
    ada = cluster.enroll("ada@example.org")
    site.save(ada, "report", VERSIONS)
    site.save(cluster.enroll("ben@example.org"), "accounts", VERSIONS)
    trashed_id = site.save(ada, "draft", 2)
    ada.delete(trashed_id)
    cluster.change(f"UPDATE entry SET trashed_at = trashed_at - {40 * DAY_US} WHERE trashed_at IS NOT NULL", owner=ada)
    set_up_recovery_code(cluster)
    shutil.copytree(cluster.data / "secrets", site.folders[SECOND] / "secrets")
    site.start_gateway(SECOND)
    site.check_versions()
    return trashed_id


def switch_key_on_one_gateway(site):
    site.secrets("add", "master")
    old, new = site.list_key_ids()
    site.secrets("use", "master", new)
    for gateway in (FIRST, SECOND):
        site.wait_for_warning("master_keys_differ", on=gateway)
    assert new in site.doctor(on=SECOND)
    site.cluster.run_round("key rewrapping")
    assert site.list_wrapping_keys() == {old}
    site.secrets("remove", "master", old, "--yes", exit_code=Exit.NOT_NOW)
    site.check_versions()
    return old, new


def remove_key_with_outdated_admin_key(site, old):
    result = site.secrets("remove", "master", old, "--yes", admin_key="outdated-admin-key", exit_code=Exit.NOT_NOW)
    assert "admin key" in result.stderr
    assert old in site.list_key_ids()


def finish_rotation_while_second_gateway_is_stopped(site, old, new):
    site.secrets("add", "master", "--from", site.folders[FIRST] / "secrets/master.key", on=SECOND)
    site.cluster.stop(SECOND)
    site.cluster.wait(lambda: site.list_wrapping_keys() == {new}, what="rewrapping")
    site.secrets("remove", "master", old, "--yes")
    removed = "SELECT key_id FROM removed_master_key"
    site.cluster.wait(lambda: (old,) in site.cluster.rows(removed), what="the gateway's next report")
    site.check_versions([FIRST])


def start_second_gateway_alone_with_removed_key(site, old, new):
    site.cluster.stop(FIRST)
    site.start_gateway(SECOND)
    site.admin("--status", on=SECOND, exit_code=None)
    site.doctor(on=SECOND)
    assert site.list_wrapping_keys() == {new}
    site.start_gateway(FIRST)
    site.wait_for_warning("master_keys_differ")
    site.secrets("use", "master", new, on=SECOND)
    site.secrets("remove", "master", old, "--yes", on=SECOND)
    assert "master_keys_differ" not in site.list_warnings()
    site.check_versions()


def restore_from_before_rotation(site, backup, kit):
    site.lose_database()
    assert "secrets add master --from" in site.admin("restore", backup, "--yes", exit_code=Exit.NOT_NOW).stderr
    site.secrets("add", "master", "--from", kit)
    site.admin("restore", backup, "--yes")
    # The admin forgot the second gateway.
    site.wait_for_warning("gateway_lacks_key")
    for gateway in (FIRST, SECOND):
        assert "secrets add master --from" in site.doctor(on=gateway)
    site.admin("--status", on=SECOND, exit_code=Exit.LOST)
    site.secrets("add", "master", "--from", kit, on=SECOND)
    site.admin("reconcile", "--open", "--yes")
    site.check_versions()


def check_nothing_is_deleted(site):
    site.cluster.run_round(*DELETING_TASKS)
    assert site.cluster.rows("SELECT count(*) FROM entry WHERE trashed_at IS NOT NULL") == [(1,)]
    assert min(len(site.cluster.holders(chunk_id)) for chunk_id in site.list_chunks()) >= 3
    site.check_versions()


def restart_without_settings(site):
    site.restart_gateways(settings={})
    site.wait_for_warning("retention_lowered")
    assert "keep_versions" in site.doctor()
    site.save(site.cluster.login("ada@example.org"), "report")
    check_nothing_is_deleted(site)


def run_gateways_that_disagree(site):
    site.cluster.stop(SECOND)
    site.start_gateway(SECOND)
    site.wait_for_warning("retention_differs")
    assert "retention_lowered" not in site.list_warnings()
    assert "keep_versions" in site.doctor()
    site.admin("retention", "--confirm", "--yes", exit_code=None)
    site.save(site.cluster.login("ada@example.org"), "report")
    check_nothing_is_deleted(site)


def lower_copies_on_purpose(site):
    site.settings["cluster_replication_factor"] = 2
    site.restart_gateways()
    site.wait_for_warning("retention_lowered")
    assert "replication_factor" in site.admin("retention", "--confirm", "--yes").stderr
    max_copies = "SELECT count(*) FROM copy JOIN extent USING (chunk_id) GROUP BY chunk_id ORDER BY 1 DESC LIMIT 1"
    site.cluster.wait(lambda: site.cluster.rows(max_copies) == [(2,)], seconds=180, what="two copies")


def list_holders(site):
    """Return the two nodes that have the only copies of some chunk."""
    query = f"SELECT node_id FROM copy WHERE chunk_id = '{site.list_chunks()[0]}' AND state = 'good' ORDER BY 1"
    # There's a third copy while the chunk is being moved.
    rows = site.cluster.wait(lambda: len(found := site.cluster.rows(query)) == 2 and found, what="two copies")
    return [node_id for (node_id,) in rows]


def remove_offline_nodes_as_lost(site):
    first, second = list_holders(site)
    site.cluster.kill(first, second)
    wait_offline(site.cluster, first, second)
    result = site.admin("node", "remove", first, "--lost", "--yes")
    assert f"{second}: " in result.stderr
    assert "No files will be lost" not in result.stdout + result.stderr
    assert "readmit" in site.admin("node", "remove", second, "--lost", "--yes").stderr
    assert "readmit" in site.admin("--status", exit_code=Exit.LOST).stdout
    assert "readmit" in site.admin("check", exit_code=Exit.LOST).stdout
    return first, second


def readmit_and_drain(site, first, second):
    for node_id in (first, second):
        site.admin("node", "readmit", node_id, "--yes")
    site.cluster.start_nodes(first, second)
    site.wait_until_healthy()
    for node_id in (first, second):
        site.admin("node", "drain", node_id, "--yes")
        site.wait_until_empty(node_id)
    site.check_versions()
    for node_id in (first, second):
        site.admin("node", "undrain", node_id, "--yes")


def restart_node_from_older_folder(site, older):
    cluster = site.cluster
    node_id, _ = list_holders(site)
    folder = cluster.node_folder(node_id)
    cluster.stop(node_id)
    shutil.copytree(folder, older)
    cluster.start_node(node_id)
    ben = cluster.login("ben@example.org")
    cluster.wait(lambda: node_id in cluster.holders(cluster.chunks_of(site.save(ben, "accounts"))[0]))
    cluster.stop(node_id)
    shutil.rmtree(folder)
    older.rename(folder)
    cluster.start_node(node_id)
    # Don't run `admin check` yet, because that would find the missing copy too.
    cluster.wait(lambda: all(len(cluster.holders(chunk_id)) >= 2 for chunk_id in site.list_chunks()), what="repair")
    site.wait_until_healthy()


def restore_from_before_drain(site, backup):
    drained = list_holders(site)
    site.admin("backup", backup)
    for node_id in drained:
        site.admin("node", "drain", node_id, "--yes")
    for node_id in drained:
        site.wait_until_empty(node_id)
        site.admin("node", "remove", node_id, "--yes")
        site.cluster.kill(node_id)
    site.lose_database()
    site.admin("restore", backup, "--yes")
    site.cluster.wait(lambda: set(site.read_json("reconcile")["nodes_waiting"]) <= set(drained))
    assert "Lost" not in site.admin("reconcile").stdout
    wait_offline(site.cluster, *drained)
    for node_id in drained:
        site.admin("node", "remove", node_id, "--lost", "--yes")
    assert "readmit" not in site.admin("reconcile", "--open", "--yes").stderr
    site.wait_until_healthy()
    site.check_versions()


def drain_without_enough_nodes_or_free_space(site):
    node_id, _ = list_holders(site)
    assert "only 1 copy" in site.admin("node", "drain", node_id, "--yes").stderr
    site.admin("node", "undrain", node_id, "--yes")
    site.wait_until_healthy()
    site.cluster.start_node("tiny", capacity_gb=0.00001)
    result = site.admin("node", "drain", node_id, "--yes")
    assert "need at least" in result.stderr
    assert "need at least" in result.stdout
    site.admin("node", "undrain", node_id, "--yes")
