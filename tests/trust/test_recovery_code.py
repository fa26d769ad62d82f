"""Tests that a running cluster stores its recovery kit on the nodes, sealed with the code the admin confirmed."""

import json
import shutil
import sys
from contextlib import closing

import pexpect
import pytest

from cloudgrpc.errors import Exit
from cloudgrpc.trust import sealed_kit
from support.clients.admin_cli import admin_json
from support.servers.remote_nodes import keep_code, kit_on, run_secrets, start_remote_node
from support.sheet import CODE, GROUP_QUESTION, copy_code

pytestmark = pytest.mark.slow


def is_warning(cluster):
    return "key_unsaved" in admin_json(cluster, "--status")["warning_codes"]


def pass_heartbeats(cluster, count=6):
    for _ in range(count):
        cluster.advance(1)
        cluster.pass_heartbeat()


def test_one_sheet_opens_the_current_secrets_on_every_node_until_it_is_replaced(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, movable=True)
    start_remote_node(cluster, "box")
    run_secrets(cluster.data, "backup", cluster.data.parent / "recovery.kit")
    (cluster.data.parent / "recovery.kit").unlink()
    run_secrets(cluster.data, "code", exit_code=Exit.USAGE)
    code = json.loads(run_secrets(cluster.data, "code", "--json"))["code"]
    pass_heartbeats(cluster)
    assert is_warning(cluster)
    run_secrets(cluster.data, "confirm", typed=code)
    cluster.wait(lambda: not is_warning(cluster))

    run_secrets(cluster.data, "add", "master")
    keys = (cluster.data / "secrets/master.key").read_bytes()
    cluster.wait(lambda: kit_on(cluster, "box", code).get("secrets/master.key") == keys)
    file = cluster.node_folder("box") / sealed_kit.NAME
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
    assert not is_warning(cluster)

    file.write_bytes(before[:100] + before[101:])
    pass_heartbeats(cluster, 11)
    cluster.wait(lambda: kit_on(cluster, "box", code))

    newer = keep_code(cluster)
    assert not kit_on(cluster, "box", code)
    run_secrets(cluster.data, "confirm", typed=code, exit_code=Exit.BAD_INPUT)
    cluster.close()
    for path in [*cluster.data.rglob("*"), *cluster.logs.rglob("*")]:
        assert path.is_dir() or newer.encode() not in path.read_bytes()


def test_a_gateway_with_outdated_secrets_leaves_the_newer_kit_on_the_node(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, movable=True)
    cluster.enroll("anna@example.org").upload("photo", b"photo" * 9999)
    keep_code(cluster)
    run_secrets(cluster.data, "backup", tmp_path / "old code")
    code = keep_code(cluster)
    run_secrets(cluster.data, "backup", tmp_path / "old key")
    run_secrets(cluster.data, "add", "master")
    keys = (cluster.data / "secrets/master.key").read_bytes()
    cluster.wait(lambda: kit_on(cluster, "node1", code)["secrets/master.key"] == keys)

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
        assert kit_on(cluster, "node1", code).get("secrets/master.key") == keys, kit


def test_a_wrong_group_shows_the_sheet_again_and_a_new_secret_offers_a_new_code(tmp_path):
    def at_terminal(*words):
        command = ["-m", "cloudgrpc", "secrets", *words, "--data-dir", str(tmp_path)]
        return closing(pexpect.spawn(sys.executable, command, encoding="utf-8", timeout=120))

    run_secrets(tmp_path, "add", "master")
    with at_terminal("code", "--language", "fr") as screen:
        screen.expect(CODE)
        screen.sendline("")
        screen.expect(GROUP_QUESTION)
        screen.sendline("oui")
        first = copy_code(screen)
        screen.expect("est confirmé")
    with at_terminal("add", "master") as screen:
        screen.expect("Replace the recovery code now")
        screen.sendline("y")
        second = copy_code(screen)
        screen.expect("is now accepted")
    with at_terminal("confirm", "--language", "en") as screen:
        for typed, answer in ((first, "was replaced"), (second[:-1] + "é", "group 7"), (second, "code confirmed")):
            screen.sendline(typed)
            screen.expect(answer)


def test_a_restore_by_hand_gives_the_settings_back_without_applying_them(tmp_path, monkeypatch):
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
