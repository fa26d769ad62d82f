"""Test which files a recovery treats as damaged, and which addresses it replaces."""

import io
import json

import pytest

from cloudgrpc.common.trust.secrets import generate_master_key, generate_secret
from cloudgrpc.common.trust.secrets_backup import ListedDisk
from cloudgrpc.errors import ServeFailed, SettingsWrong, SetupFailed
from cloudgrpc.host.serve import clone_folder, disks, lost_data
from cloudgrpc.host.serve.state import KnownDisk, ServerState, create_state, read_state
from cloudgrpc.host.setup import recovery_address, recovery_damage
from cloudgrpc.host.setup.recovery_settings import merge_settings
from cloudgrpc.host.setup.settings_file import SettingsFile

pytestmark = pytest.mark.quick

MASTER_KEY = "secrets/master.key"
LOST, CURRENT = "192.168.213.20", "192.168.213.30"


@pytest.fixture
def kit(tmp_path):
    files = {
        "config.toml": b"[site]\nsells = false\n",
        MASTER_KEY: generate_master_key().encode(),
        "secrets/cluster.key": generate_secret().encode(),
    }
    (tmp_path / "secrets").mkdir()
    for name, content in files.items():
        (tmp_path / name).write_bytes(content)
    return files


@pytest.mark.parametrize(
    ("name", "content", "is_damaged"),
    [
        ("config.toml", b"", True),
        ("config.toml", b"[site]\nsels = false\n", False),
        (MASTER_KEY, b"", True),
        ("secrets/cluster.key", bytes(44), True),
    ],
)
def test_damage_includes_empty_and_zeroed_files_but_not_typos(tmp_path, kit, name, content, is_damaged):
    (tmp_path / name).write_bytes(content)
    assert list(recovery_damage.find_files(tmp_path, tmp_path)) == [name] * is_damaged


def test_repair_keeps_the_damaged_key_and_later_settings(tmp_path, kit):
    (tmp_path / MASTER_KEY).write_bytes(b"half")
    (tmp_path / "config.toml").write_text("# edited")
    recovery_damage.replace_files(recovery_damage.find_files(tmp_path, tmp_path), kit, tmp_path)
    assert (tmp_path / MASTER_KEY).read_bytes() == kit[MASTER_KEY]
    assert (tmp_path / "config.toml").read_text() == "# edited"
    assert [path.read_bytes() for path in tmp_path.glob("damaged-files-*/*")] == [b"half"]


def test_repair_rejects_another_servers_kit(tmp_path, kit):
    other_kit = kit | {"secrets/cluster.key": generate_secret().encode()}
    with pytest.raises(SetupFailed, match="another server"):
        recovery_damage.check_kit({MASTER_KEY: tmp_path / MASTER_KEY}, other_kit, tmp_path)


@pytest.mark.parametrize(
    "urls", [["http://{}:8080", "http://nas.local:8080"], ["https://drive.example.org", "http://{}:8080"]]
)
def test_lost_machines_address_is_replaced_in_every_url(urls):
    settings = SettingsFile("[web]\n")
    settings.put("web", public_url=urls[0].format(LOST), other_urls=[urls[1].format(LOST)])
    settings.put("cluster", gateway_host=LOST)
    recovery_address.replace_lost_address(settings, CURRENT, is_asking=False)
    config = settings.load([])
    assert [config.web.public_url, *config.web.other_urls] == [url.format(CURRENT) for url in urls]
    assert config.cluster.gateway_host == CURRENT


@pytest.mark.parametrize(
    ("url", "is_asking", "answer", "is_replaced"),
    [
        ("http://100.101.102.103:8080", False, "y", False),
        ("http://192.168.214.20:8080", True, "", False),
        ("http://192.168.214.20:8080", True, "y", True),
        (f"https://{LOST}", True, "y", False),
    ],
)
def test_address_of_vpn_host_or_proxy_is_kept_by_default(monkeypatch, url, is_asking, answer, is_replaced):
    monkeypatch.setattr("sys.stdin", io.StringIO(f"{answer}\n"))
    settings = SettingsFile(f'[web]\npublic_url = "{url}"\n')
    recovery_address.replace_lost_address(settings, CURRENT, is_asking=is_asking)
    assert settings.load([]).web.public_url == (f"http://{CURRENT}:8080" if is_replaced else url)


@pytest.mark.parametrize(
    ("blank", "discarded"),
    [
        ("gateway.crt", {"gateway.crt"}),
        ("local1.key", {"local1.crt", "local1.key"}),
        ("joined.json", {"local1.crt", "joined.json"}),
        ("ca.key", set()),
    ],
)
def test_blank_certificate_is_reissued_but_the_ca_comes_from_the_kit(tmp_path, blank, discarded):
    names = {"ca.crt", "ca.key", "gateway.crt", "gateway.key", "local1.crt", "local1.key", "joined.json"}
    (folder := tmp_path / "certs").mkdir()
    for name in names:
        (folder / name).write_text("" if name == blank else "intact")
    recovery_damage.discard_unusable_credentials(tmp_path)
    assert {path.name for path in folder.iterdir()} == names - discarded
    assert list(recovery_damage.find_files(tmp_path, tmp_path)) == ([] if discarded else ["certs/ca.key"])


def test_missing_settings_and_state_only_count_as_damaged_once_a_server_has_run(tmp_path, kit):
    (tmp_path / "config.toml").unlink()
    create_state(tmp_path)
    (tmp_path / "serve.lock").touch()
    assert not lost_data.describe_damage(read_state(tmp_path), tmp_path)
    has_run = ServerState(cluster_id="ours", address="http://localhost")
    assert list(lost_data.find_damaged_files(has_run, tmp_path)) == ["config.toml"]
    (tmp_path / "serve.json").unlink()
    create_state(tmp_path)
    assert "serve.json is missing" in lost_data.describe_damage(read_state(tmp_path), tmp_path)


def test_restored_settings_keep_the_folders_keys_and_database(tmp_path):
    old_key, new_key = generate_master_key(), generate_master_key()
    old = f'[encryption]\nmaster_key = "{old_key}"\n'
    newer = f"""
[web]
public_url = "https://drive.example.org"
[data]
folder = "elsewhere"
[database]
host = "db.example.org"
[encryption]
master_key = "{new_key}"
"""
    path = tmp_path / "config.toml"
    config = merge_settings({path.name: newer.encode()}, {path.name: old.encode()}, path).load()
    assert config.web.public_url == "https://drive.example.org"
    assert (config.data.folder, config.database.host) == ("cloudgrpc-data", "")
    assert (config.encryption.master_key, *config.encryption.old_master_keys) == (old_key, new_key)
    with pytest.raises(SettingsWrong):
        merge_settings(
            {path.name: newer.encode(), ".env": b"DB_HOST=db.example.org\n"}, {path.name: old.encode()}, path
        )


@pytest.mark.parametrize(
    ("instance_id", "cluster_id", "is_adopted"),
    [("later", "ours", True), ("earlier", "ours", False), ("later", "theirs", False)],
)
def test_replaced_disks_successor_is_adopted_but_not_its_predecessor(tmp_path, instance_id, cluster_id, is_adopted):
    disk = KnownDisk("local1", str(tmp_path), "1.0", instance_id="known", former_instance_ids=["earlier"])
    state = ServerState(disks=[disk], cluster_id="ours")
    disk.store.mkdir()
    identity = {"node_id": "local1", "instance_id": instance_id, "cluster_id": cluster_id}
    (disk.store / "identity.json").write_text(json.dumps(identity))
    disks.adopt_successors(state)
    assert disks.is_present(disk, state) == is_adopted


def test_kits_unmounted_disk_counts_as_missing_instead_of_getting_a_new_node(tmp_path):
    state = ServerState(disks=[KnownDisk("local1", "/removed", "1.0")], folders=["/removed"], cluster_id="ours")
    disks.restore_list(state, [ListedDisk("local2", str(tmp_path))])
    assert state.folders == [str(tmp_path)]
    assert not disks.add_new(state, tmp_path / "data")
    assert [disk.node_id for disk in state.disks] == ["local1", "local2"]


def test_only_a_new_default_folder_in_the_clone_is_created_outside(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    default = clone_folder.SOURCE_TREE / "docs" / "cloudgrpc-data"
    assert clone_folder.choose_outside(tmp_path / "cloudgrpc-data") is None
    assert clone_folder.choose_outside(default.parent) is None
    outside = clone_folder.choose_outside(default)
    assert outside.is_relative_to(tmp_path)
    (outside / "secrets").mkdir(parents=True)
    with pytest.raises(ServeFailed, match=str(outside)):
        clone_folder.choose_outside(default)
