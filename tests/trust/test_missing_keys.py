"""Test that a master key isn't lost by mistake, and that an admin can see and fix a missing one."""

import json
import os

import pytest
from grpc_health.v1 import health_pb2, health_pb2_grpc

from cloudgrpc.common.trust.secrets import generate_master_key
from cloudgrpc.common.trust.secrets_backup import build_archive
from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin, warning_codes
from support.servers.remote_nodes import read_node_kit, run_secrets, set_up_recovery_code

pytestmark = pytest.mark.slow


def is_serving(cluster, service=""):
    reply = health_pb2_grpc.HealthStub(cluster.channel).Check(health_pb2.HealthCheckRequest(service=service))
    return reply.status == reply.SERVING


def list_key_ids(folder):
    return next(row for row in json.loads(run_secrets(folder, "list", "--json")) if row["name"] == "master")[
        "fingerprints"
    ]


def run_without_waiting(folder, *words, **options):
    os.utime(folder / "secrets/master.key", (0, 0))
    return run_secrets(folder, *words, **options)


def read_refusal(cluster, *words):
    result = cluster.run("secrets", "--data-dir", str(cluster.data), *words)
    assert result.returncode == Exit.NOT_NOW, result.stderr
    return result.stderr


def test_missing_master_key_is_data_loss_and_stays_in_the_kits_until_added_back(make_cluster):
    cluster = make_cluster(nodes=1)
    anna = cluster.enroll("anna@example.org")
    file_id = anna.upload("photo", b"photo").file_id
    code = set_up_recovery_code(cluster)
    key_file = cluster.data / "secrets/master.key"
    original = key_file.read_bytes()
    (needed,) = list_key_ids(cluster.data)
    unconfirmed = json.loads(run_secrets(cluster.data, "code", "--json"))["code"]

    cluster.wait(lambda: is_serving(cluster))
    key_file.write_text(f"{generate_master_key()}\n{generate_master_key()}\n")
    cluster.wait(lambda: not is_serving(cluster))
    assert is_serving(cluster, "cloudstorage.AdminService")

    def read_status():
        return json.loads(admin(cluster, "--status", "--json", exit_code=Exit.LOST))

    cluster.wait(lambda: "recovery_kit_held_back" in read_status()["warning_codes"])
    assert read_status()["state"] == "lost"
    assert read_node_kit(cluster, "node1", code)["secrets/master.key"] == original
    report = cluster.run("doctor", "--data-dir", str(cluster.data)).stdout
    assert f"Master key {needed} is missing" in report
    assert "aren't being updated" in report
    for words in (("use", "master", list_key_ids(cluster.data)[1]), ("code", "--json")):
        assert needed in read_refusal(cluster, *words)
    run_secrets(cluster.data, "confirm", typed=unconfirmed, exit_code=Exit.NOT_NOW)

    run_secrets(cluster.data, "add", "master", "--from", cluster.node_folder("node1"), typed=code)
    cluster.wait(lambda: is_serving(cluster))
    assert anna.download(file_id) == b"photo"
    cluster.wait(lambda: read_node_kit(cluster, "node1", code)["secrets/master.key"] == key_file.read_bytes())
    assert not warning_codes(cluster) & {"master_key_missing", "recovery_kit_held_back"}


def test_master_key_is_kept_without_a_writable_gateway_and_old_backup_restores_with_a_kit(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1)
    anna = cluster.enroll("anna@example.org")
    file_id = anna.upload("photo", b"photo").file_id
    admin(cluster, "backup", tmp_path / "backup")
    run_secrets(cluster.data, "backup", tmp_path / "kit")
    run_secrets(cluster.data, "add", "master")
    old, new = list_key_ids(cluster.data)
    run_without_waiting(cluster.data, "use", "master", new)
    cluster.wait(lambda: cluster.rows("SELECT substr(wrapped_key, 1, 8) FROM account") == [(new,)])
    removal = ("secrets", "--data-dir", str(cluster.data), "--gateway", cluster.address, "remove", "master", old)

    result = cluster.run(*removal, "--yes", admin_key="an outdated admin key")
    assert (result.returncode, list_key_ids(cluster.data)) == (Exit.NOT_NOW, [new, old]), result.stderr
    assert cluster.run(*removal).returncode == Exit.OK

    cluster.stop_gateway()
    for path in cluster.data.glob("metadata.sqlite3*"):
        path.unlink()
    cluster.start_gateway()
    restore = ("restore", tmp_path / "backup", "--yes")
    assert "secrets add master --from" in admin(cluster, *restore, exit_code=Exit.NOT_NOW)
    run_secrets(cluster.data, "add", "master", "--from", tmp_path / "kit")
    # No account in the empty database needs the key.
    assert "read-only" in cluster.run(*removal, "--yes").stderr
    assert list_key_ids(cluster.data) == [new, old]
    admin(cluster, *restore)
    cluster.wait(cluster.online)
    assert cluster.login(anna.email).download(file_id) == b"photo"


def test_rotation_waits_for_second_gateway(make_cluster, postgres_database):
    cluster = make_cluster(nodes=1, database=postgres_database)
    cluster.enroll("anna@example.org").upload("photo", b"photo")
    cluster.start_second_gateway(web_port=0, http_port=0)
    second = cluster.folder / "second-gateway"
    run_secrets(cluster.data, "add", "master")
    old, new = list_key_ids(cluster.data)
    removal = ("--gateway", cluster.address, "remove", "master", old, "--yes")

    def list_wrapping_keys():
        return {key_id for (key_id,) in cluster.rows("SELECT substr(wrapped_key, 1, 8) FROM account")}

    run_without_waiting(cluster.data, "use", "master", new)
    cluster.wait(lambda: "master_keys_differ" in warning_codes(cluster))
    cluster.enroll("ben@example.org").upload("photo", b"photo")
    cluster.run_round("key rewrapping")
    assert list_wrapping_keys() == {old}
    assert "still in use on" in read_refusal(cluster, *removal)

    run_secrets(second, "add", "master", "--from", cluster.data / "secrets/master.key")
    run_secrets(second, "use", "master", new)
    cluster.wait(lambda: list_wrapping_keys() == {new})
    assert "master_keys_differ" not in warning_codes(cluster)
    run_without_waiting(cluster.data, *removal)

    (second / "secrets/master.key").write_text(generate_master_key())
    cluster.wait(lambda: "gateway_lacks_key" in warning_codes(cluster))


def test_add_from_kit_includes_keys_in_its_settings_and_rejects_a_damaged_file(tmp_path):
    keys = [generate_master_key(), generate_master_key()]
    settings = f'[encryption]\nold_master_keys = ["{keys[1]}"]\n'
    files = {"secrets/master.key": keys[0].encode(), "config.toml": settings.encode()}
    (tmp_path / "kit").write_bytes(build_archive(files))
    (tmp_path / "damaged").write_text(f"{generate_master_key()}\nnot a key\n")

    run_secrets(tmp_path, "add", "master", "--from", tmp_path / "kit")
    run_secrets(tmp_path, "add", "master", "--from", tmp_path / "damaged", exit_code=Exit.USAGE)

    assert (tmp_path / "secrets/master.key").read_text().split() == keys
