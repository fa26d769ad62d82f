"""Check that the documentation is complete. `scripts/docs.py --check` checks that its tables are up to date."""

from __future__ import annotations

import re
import tomllib

from cloudgrpc import __version__, config
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.docs.manual import PAGES, ROOT

REFERENCE, API = PAGES["docs/programming/reference.md"], PAGES["docs/programming/api.md"]
CONFIGURATION = PAGES["docs/running/configuration.md"]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]


def test_configuration_page_lists_every_setting() -> None:
    """The table is generated from config.toml, so it can be up to date and still miss a setting."""
    documented = re.findall(r"^\| `\[(\w+)\] (\w+)` \|", CONFIGURATION, flags=re.MULTILINE)
    settings = [(section, key) for section, kind in config.sections().items() for key in kind.__struct_fields__]
    assert sorted(documented) == sorted(settings)


def test_reference_lists_every_exit_code() -> None:
    codes = {value for name, value in vars(Exit).items() if name.isupper()}
    assert codes <= {int(code) for code in re.findall(r"^\| (\d+) \|", REFERENCE, flags=re.MULTILINE)}


def test_api_page_lists_every_rpc() -> None:
    table = API[API.index("\n## RPCs\n") :].partition("\n## Events\n")[0]
    for name, service in pb.DESCRIPTOR.services_by_name.items():
        assert name in table
        assert [rpc.name for rpc in service.methods if f"`{rpc.name}`" not in table] == []


def test_every_proto_service_rpc_and_message_has_a_comment() -> None:
    """The comment must be above the declaration or, for a message, on one of its fields."""
    proto = (ROOT / "proto" / "cloudgrpc" / "pb" / "cloud_storage.proto").read_text(encoding="utf-8")
    messages = re.findall(r"(?m)^(//.*\n)?message (\w+) (\{.*\}.*|\{(?:.*\n)+?\})", proto)
    assert len(messages) == len(pb.DESCRIPTOR.message_types_by_name)
    assert [name for above, name, body in messages if "//" not in above + body] == []
    assert re.findall(r"(?m)^(?! *//).*\n *(?:service|rpc) (\w+)", proto) == []


def test_every_dependency_has_an_explanatory_comment() -> None:
    explained = re.findall(r'(?m)^    "(.*)",  # ', (ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    assert [dependency for dependency in PROJECT["dependencies"] if dependency not in explained] == []


def test_package_version_matches_pyproject() -> None:
    assert PROJECT["version"] == __version__


def test_every_sample_photo_is_credited() -> None:
    credited = re.findall(r"\]\(photos/(.+?)\)", PAGES["docs/pictures/credits.md"])
    assert set(credited) == {path.name for path in (ROOT / "docs" / "pictures" / "photos").iterdir()}
