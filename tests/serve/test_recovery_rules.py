"""Test which files a recovery treats as damaged, and which addresses it replaces."""

import io

import pytest

from cloudgrpc.errors import SetupFailed
from cloudgrpc.setup import recovery_address, recovery_damage
from cloudgrpc.setup.settings_file import SettingsFile
from cloudgrpc.trust.secrets import generate_master_key, generate_secret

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
