"""Tests that a running cluster stores its recovery kit on the nodes, sealed with the code the admin confirmed."""

import asyncio
import json
import os
import shutil
import subprocess
import sys
from contextlib import closing

import msgspec
import pexpect
import pytest

from cloudgrpc.common.trust import kit_secrets, recovery_kit_sealing, sealed_recovery_kit, secrets_backup
from cloudgrpc.common.trust.newer_codes import CodeReport, NewerCodes
from cloudgrpc.common.trust.sealing_keys import SealingKeys
from cloudgrpc.common.trust.secret_files import list_statuses
from cloudgrpc.common.trust.secrets import ADMIN, CLUSTER, DIGEST, ensure_shared_secret
from cloudgrpc.core.encryption import recovery_code
from cloudgrpc.errors import Exit, LocalFile
from cloudgrpc.gateway.actions.nodes.recovery_kit_delivery import RecoveryKitDelivery
from cloudgrpc.host.serve import settings
from support.clients.admin_cli import admin_json, warning_codes
from support.clients.dav_client import DavClient
from support.clients.file_transfers import CHUNK, content, new_user
from support.clients.grpc_user import rejected
from support.processes.environment import clean_environment
from support.processes.program import free_port
from support.processes.recovery_sheet import CODE_PATTERN, GROUP_PROMPT, copy_code
from support.servers.remote_nodes import read_node_kit, run_secrets, set_up_recovery_code, start_remote_node

pytestmark = pytest.mark.slow


def has_unsaved_key_warning(cluster):
    return "key_unsaved" in admin_json(cluster, "--status")["warning_codes"]


def pass_heartbeats(cluster, count=6):
    for _ in range(count):
        cluster.advance(1)
        cluster.advance_to_heartbeat()


def test_recovery_code_opens_current_secrets_on_nodes_until_replaced(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, movable=True)
    start_remote_node(cluster, "box")
    run_secrets(cluster.data, "backup", cluster.data.parent / "recovery.kit")
    (cluster.data.parent / "recovery.kit").unlink()
    run_secrets(cluster.data, "code", exit_code=Exit.USAGE)
    code = json.loads(run_secrets(cluster.data, "code", "--json"))["code"]
    pass_heartbeats(cluster)
    assert has_unsaved_key_warning(cluster)
    run_secrets(cluster.data, "confirm", typed=code)
    cluster.wait(lambda: not has_unsaved_key_warning(cluster))

    run_secrets(cluster.data, "add", "master")
    keys = (cluster.data / "secrets/master.key").read_bytes()
    cluster.wait(lambda: read_node_kit(cluster, "box", code).get("secrets/master.key") == keys)
    file = cluster.node_folder("box") / sealed_recovery_kit.FILE_NAME
    run_secrets(tmp_path / "new", "restore", file, typed=code.lower())
    assert (tmp_path / "new/secrets/master.key").read_bytes() == keys
    run_secrets(tmp_path / "new", "confirm", typed=code)

    # Neither a restart nor an unconfirmed code causes a new recovery kit to be sent.
    before = file.read_bytes()
    run_secrets(cluster.data, "code", "--sheet", tmp_path / "sheet.txt")
    cluster.stop_gateway()
    cluster.start_gateway()
    pass_heartbeats(cluster)
    assert file.read_bytes() == before
    assert not has_unsaved_key_warning(cluster)

    file.write_bytes(before[:100] + before[101:])
    pass_heartbeats(cluster, 11)
    cluster.wait(lambda: read_node_kit(cluster, "box", code))

    newer = set_up_recovery_code(cluster)
    assert not read_node_kit(cluster, "box", code)
    run_secrets(cluster.data, "confirm", typed=code, exit_code=Exit.BAD_INPUT)
    cluster.close()
    for path in [*cluster.data.rglob("*"), *cluster.logs.rglob("*")]:
        assert path.is_dir() or newer.encode() not in path.read_bytes()


@pytest.mark.release
def test_gateway_with_outdated_secrets_does_not_overwrite_newer_kit(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, movable=True)
    cluster.enroll("anna@example.org").upload("photo", b"photo" * 9999)
    set_up_recovery_code(cluster)
    run_secrets(cluster.data, "backup", tmp_path / "old code")
    code = set_up_recovery_code(cluster)
    run_secrets(cluster.data, "backup", tmp_path / "old key")
    run_secrets(cluster.data, "add", "master")
    keys = (cluster.data / "secrets/master.key").read_bytes()
    cluster.wait(lambda: read_node_kit(cluster, "node1", code)["secrets/master.key"] == keys)

    for kit, is_database_lost in (("old code", False), ("old key", True)):
        cluster.stop_gateway()
        shutil.rmtree(cluster.data / "secrets")
        if is_database_lost:
            for path in cluster.data.glob("metadata.sqlite3*"):
                path.unlink()
        run_secrets(cluster.data, "restore", tmp_path / kit)
        cluster.start_gateway()
        cluster.wait(cluster.online)
        pass_heartbeats(cluster)
        assert read_node_kit(cluster, "node1", code).get("secrets/master.key") == keys, kit


@pytest.mark.release
def test_older_data_folder_does_not_bring_replaced_code_back(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, movable=True)
    secrets = cluster.data / "secrets"
    lost = set_up_recovery_code(cluster)
    spare_key = run_secrets(cluster.data, "add", "master").split()[0]
    shutil.copytree(secrets, tmp_path / "image")
    current = set_up_recovery_code(cluster)
    run_secrets(cluster.data, "add", "master")
    keys = (secrets / "master.key").read_bytes()
    cluster.wait(lambda: read_node_kit(cluster, "node1", current)["secrets/master.key"] == keys)

    def put_image_back():
        cluster.stop_gateway()
        shutil.rmtree(secrets)
        shutil.copytree(tmp_path / "image", secrets)
        cluster.start_gateway()

    # The blank disk is the first to reach the gateway.
    cluster.kill("node1")
    put_image_back()
    cluster.start_node("node2")
    cluster.wait(lambda: "recovery_code_outdated" in warning_codes(cluster))
    cluster.start_node("node1")
    pass_heartbeats(cluster)
    assert not read_node_kit(cluster, "node2", lost)
    assert "node1 has a newer" in cluster.run("doctor", "--data-dir", str(cluster.data)).stdout
    run_secrets(cluster.data, "use", "master", spare_key, exit_code=Exit.NOT_NOW)
    run_secrets(cluster.data, "remove", "master", spare_key, "--yes", exit_code=Exit.NOT_NOW)
    run_secrets(cluster.data, "confirm", typed=lost, exit_code=Exit.BAD_INPUT)

    run_secrets(cluster.data, "confirm", typed=current)
    cluster.wait(lambda: read_node_kit(cluster, "node2", current).get("secrets/master.key") == keys)
    assert "recovery_code_outdated" not in warning_codes(cluster)

    # The server remembers the newer code even after every kit with it is gone.
    put_image_back()
    cluster.wait(lambda: "recovery_code_outdated" in warning_codes(cluster))
    cluster.stop_gateway()
    for node_id in ("node1", "node2"):
        (cluster.node_folder(node_id) / sealed_recovery_kit.FILE_NAME).unlink()
    cluster.start_gateway()
    pass_heartbeats(cluster, 14)
    assert not read_node_kit(cluster, "node1", lost)
    set_up_recovery_code(cluster)
    assert "recovery_code_outdated" not in warning_codes(cluster)


def test_newer_code_on_remote_node_warns_without_pausing_other_kits(tmp_path):
    run_secrets(tmp_path, "add", "master")
    config = settings.load(tmp_path)
    keys = SealingKeys(tmp_path / "secrets")
    lost, current = keys.create_code(), keys.create_code()
    (tmp_path / "secrets/recovery.new.json").unlink()
    keys.restore(msgspec.json.encode(recovery_kit_sealing.derive_sealing_key(lost, made_at=1)))
    newer_key = recovery_kit_sealing.derive_sealing_key(current, made_at=2)
    kit_id = recovery_kit_sealing.compute_kit_id(secrets_backup.build_kit(config, key=newer_key).files, newer_key)
    kits = RecoveryKitDelivery(
        config, None, lambda: asyncio.sleep(0, result=False), lambda: asyncio.sleep(0, result=frozenset())
    )

    assert not asyncio.run(kits.get_update("remote", kit_id, newer_key.made_at))
    assert asyncio.run(kits.get_update("blank", b"", 0))
    run_secrets(tmp_path, "confirm", typed=lost, exit_code=Exit.BAD_INPUT)
    assert [warning.node_id for warning in asyncio.run(kits.get_warnings())] == ["remote"]
    run_secrets(tmp_path, "confirm", typed=current)
    assert not asyncio.run(kits.get_warnings())


def test_kit_that_lacks_a_needed_master_key_is_held_back(tmp_path):
    run_secrets(tmp_path, "add", "master")
    keys = SealingKeys(tmp_path / "secrets")
    keys.confirm(keys.create_code())
    needed = {"0123abcd"}
    kits = RecoveryKitDelivery(
        settings.load(tmp_path), None, lambda: asyncio.sleep(0, False), lambda: asyncio.sleep(0, frozenset(needed))
    )

    assert not asyncio.run(kits.get_update("node1", b"", 0))
    assert [warning.key_id for warning in asyncio.run(kits.get_warnings())] == ["0123abcd"]
    needed.clear()
    assert asyncio.run(kits.get_update("node1", b"", 0))
    assert not asyncio.run(kits.get_warnings())


def test_new_code_replaces_one_made_while_the_clock_was_ahead(tmp_path):
    run_secrets(tmp_path, "add", "master")
    keys = SealingKeys(tmp_path / "secrets")
    keys.confirm(keys.create_code())
    newer_codes = NewerCodes(settings.load(tmp_path))
    newer_codes.record(CodeReport("local1", keys.load_current_key().made_at + 86400, b"kit", is_local=True))
    assert newer_codes.find()
    keys.confirm(json.loads(run_secrets(tmp_path, "code", "--json"))["code"])
    assert not newer_codes.find()


def test_code_prompt_repeats_sheet_on_mistake_and_new_secret_offers_new_code(tmp_path):
    def at_terminal(*words):
        command = ["-m", "cloudgrpc", "secrets", *words, "--data-dir", str(tmp_path)]
        return closing(pexpect.spawn(sys.executable, command, encoding="utf-8", timeout=120))

    run_secrets(tmp_path, "add", "master")
    with at_terminal("code", "--language", "fr") as screen:
        screen.expect(CODE_PATTERN)
        screen.sendline("")
        screen.expect(GROUP_PROMPT)
        screen.sendline("oui")
        first = copy_code(screen)
        screen.expect("Code de récupération confirmé")
    with at_terminal("add", "master") as screen:
        screen.expect("Replace the recovery code now")
        screen.sendline("y")
        second = copy_code(screen)
        screen.expect("is now accepted")
    with at_terminal("confirm", "--language", "en") as screen:
        for typed, answer in ((first, "was replaced"), (second[:-1] + "é", "group 7"), (second, "code confirmed")):
            screen.sendline(typed)
            screen.expect(answer)


def test_manual_restore_extracts_settings_without_applying_them(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    settings = tmp_path / "config.toml"
    settings.write_text("[gateway]\nport = 4433\n")
    run_secrets(tmp_path / "old", "add", "master")
    run_secrets(tmp_path / "old", "backup", "kit", "--config", settings)
    settings.unlink()
    restored = tmp_path / "new/restored-settings/config.toml"
    assert str(restored) in run_secrets(tmp_path / "new", "restore", "kit")
    assert "port = 4433" in restored.read_text()
    assert restored.stat().st_mode & 0o077 == 0
    assert not settings.exists()


def test_one_command_confirms_code_unless_its_sheet_is_in_the_data_folder(tmp_path):
    data = tmp_path / "data"
    run_secrets(data, "add", "master")
    keys = SealingKeys(data / "secrets")
    keys.require_code()
    run_secrets(data, "code", "--confirm", "--sheet", data / "sheet.txt", exit_code=Exit.USAGE)
    run_secrets(data, "code", "--confirm", "--sheet", tmp_path / "missing/sheet.txt", exit_code=LocalFile.exit_code)
    assert keys.is_code_awaited()
    code = json.loads(run_secrets(data, "code", "--confirm", "--json"))["code"]
    assert not keys.is_code_awaited()
    run_secrets(data, "confirm", typed=code)


@pytest.mark.release
def test_first_code_opens_a_disk_as_soon_as_it_is_confirmed(make_cluster):
    cluster = make_cluster(nodes=1)
    keys = SealingKeys(cluster.data / "secrets")
    keys.require_code()
    code = json.loads(run_secrets(cluster.data, "code", "--confirm", "--json"))["code"]
    (kit,) = cluster.data.glob("node_storage_*/recovery.sealed")
    assert recovery_kit_sealing.unseal(sealed_recovery_kit.read(kit), recovery_code.parse(code))


def test_uploads_by_every_route_wait_for_first_code_unless_server_was_restored(make_cluster):
    cluster = make_cluster(nodes=1, web_port=free_port())
    anna = new_user(cluster)
    SealingKeys(cluster.data / "secrets").require_code()
    for size in (0, 100, CHUNK + 1):
        with rejected("UNAVAILABLE", "recovery_code_needed"):
            anna.upload("file", content(size))
    DavClient(anna)("PUT", "/file", 503, b"notes")
    assert admin_json(cluster, "--status")["can_write"]

    cluster.change("INSERT INTO last_restore (restored_at, are_payments_compared) VALUES (1, false)")
    anna.upload("file", b"notes")
    assert "recovery_code_needed" not in warning_codes(cluster)


def test_kit_only_replaces_secrets_that_have_not_changed_since_it_was_sealed(tmp_path):
    config = settings.load(tmp_path)
    for key in (CLUSTER, DIGEST, ADMIN):
        ensure_shared_secret(config, key)
    delivered = [fingerprint for status in list_statuses(config) for fingerprint in status.fingerprints]
    secrets_backup.record_delivery(config, secrets_backup.DeliveredRecoveryKit(1, delivered))
    kit_secrets.advance_known_date(config, 1_000_000)
    (tmp_path / "secrets/admin.key").unlink()
    ensure_shared_secret(config, ADMIN)

    assert kit_secrets.list_outdated(config, 1_000_000, None) == []
    assert kit_secrets.list_outdated(config, 5_000_000, None) == [CLUSTER, DIGEST]
    os.utime(tmp_path / "secrets/admin.key", (2, 2))
    assert kit_secrets.list_outdated(config, 5_000_000, None) == [CLUSTER, DIGEST, ADMIN]


def test_manual_installation_without_nodes_gets_advice_that_works_there(tmp_path):
    data, sheet = tmp_path / "data", tmp_path / "sheet.txt"
    run_secrets(data, "add", "master")
    run_secrets(data, "code", "--confirm", "--sheet", sheet)
    assert "cloudgrpc secrets restore FOLDER" in sheet.read_text()
    command = [sys.executable, "-m", "cloudgrpc", "doctor", "--production", "--data-dir", data]
    environment = {**clean_environment(), "GRPC_SERVER_PORT": str(free_port())}
    report = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False).stdout
    assert "a node is online" in report
    assert "Get a recovery code" not in report
