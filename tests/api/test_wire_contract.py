"""Test that our proto stays compatible with the original contract and every supported release, so existing
clients keep working.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
from google.protobuf import descriptor_pb2 as descriptors

from cloudgrpc.core import version_check

pytestmark = pytest.mark.quick

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
CONTRACT = HERE / "cloud_storage.proto"
RELEASED = {path.stem: path for path in sorted((HERE / "released").glob("*.proto"))}
OUR_PROTO = (ROOT / "proto" / "cloudgrpc" / "pb" / "cloud_storage.proto").read_text(encoding="utf-8")
BUF = str(Path(sys.executable).with_name("buf"))
BUF_CONFIG = '{"version": "v2", "breaking": {"use": ["FILE"]}}'
FIRST_FREE_NUMBER = 16
# The fields that were removed with an upgrade step in the changelog.
WITHDRAWN = r"(?m)^  [\w ]+ (shows_currency|supports_words|bar_rejoining|kept_inside|kept_inside_count) = \d+;"
READ_BY_CLIENTS = {("InitiatePaymentResponse", "charged_xaf", 6)}  # existing clients already use this reserved number


def write_module(text: str, folder: Path) -> str:
    folder.mkdir()
    (folder / "cloud_storage.proto").write_text(text, encoding="utf-8")
    return str(folder)


def find_violations(ours: str, earlier: Path, folder: Path) -> set[str]:
    """Return the names of the buf rules that our proto violates when compared with an earlier proto."""
    kept = re.sub(WITHDRAWN, "", earlier.read_text(encoding="utf-8"))
    against = write_module(kept, folder / "earlier")
    command = [BUF, "breaking", write_module(ours, folder / "ours"), "--against", against, "--config", BUF_CONFIG]
    result = subprocess.run([*command, "--error-format", "json"], capture_output=True, text=True, check=False)
    assert not result.stderr
    return {json.loads(line)["type"] for line in result.stdout.splitlines()}


def edit_proto(pattern: str, replacement: str) -> str:
    text, count = re.subn(pattern, replacement, OUR_PROTO, flags=re.DOTALL)
    assert count
    return text


def parse(text: str, folder: Path) -> descriptors.FileDescriptorProto:
    command = [BUF, "build", write_module(text, folder), "--exclude-imports", "--as-file-descriptor-set", "-o", "-"]
    (parsed,) = descriptors.FileDescriptorSet.FromString(subprocess.check_output(command)).file
    return parsed


def find_reserved_fields(ours: str, folder: Path) -> list[str]:
    """List the fields we added whose numbers are reserved for later versions of the contract."""
    contract = parse(CONTRACT.read_text(encoding="utf-8"), folder / "contract")
    contract_fields = {message.name: {field.name for field in message.field} for message in contract.message_type}
    return [
        f"{message.name}.{field.name} = {field.number}"
        for message in parse(ours, folder / "ours").message_type
        for field in message.field
        if message.name in contract_fields
        and field.name not in contract_fields[message.name]
        and field.number < FIRST_FREE_NUMBER
        and (message.name, field.name, field.number) not in READ_BY_CLIENTS
    ]


def test_every_supported_release_in_changelog_has_saved_proto() -> None:
    changelog = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
    releases = re.findall(r"(?m)^## ([\d.]+)(?![\d.]| \(unreleased\))", changelog)
    assert {release for release in releases if not version_check.is_outdated(release)} == RELEASED.keys()


@pytest.mark.lengthy
@pytest.mark.parametrize("earlier", [CONTRACT, *RELEASED.values()], ids=lambda path: path.stem)
def test_proto_is_backward_compatible_with_earlier_versions(earlier: Path, tmp_path: Path) -> None:
    assert find_violations(OUR_PROTO, earlier, tmp_path) == set()


@pytest.mark.lengthy
@pytest.mark.parametrize(
    ("pattern", "replacement", "rule"),
    [
        (r"  rpc ListAccessKeys [^\n]*\n", "", "RPC_NO_DELETE"),
        (r"(message AlbumInfo \{.*?) = 1;", r"\1 = 99;", "FIELD_NO_DELETE"),
        (r"(message FileInfo \{.*?)int64 file_size", r"\1int32 file_size", "FIELD_SAME_TYPE"),
        (r"(message FileInfo \{.*?) filename", r"\1 file_name", "FIELD_SAME_NAME"),
        (r"(message ListFilesResponse \{.*?)repeated ", r"\1", "FIELD_SAME_CARDINALITY"),
        (r"(message PutChunksRequest \{)(.*?)(bytes chunk_data = 2;)", r"\1\3\2", "FIELD_SAME_ONEOF"),
        (r"\(stream PutChunksRequest\)", "(PutChunksRequest)", "RPC_SAME_CLIENT_STREAMING"),
        (r"\bAlbumInfo\b", "Album", "MESSAGE_NO_DELETE"),
    ],
    ids=lambda value: value if value.isupper() else "",
)
def test_breaking_change_to_released_proto_is_detected(
    pattern: str, replacement: str, rule: str, tmp_path: Path
) -> None:
    assert rule in find_violations(edit_proto(pattern, replacement), RELEASED[version_check.MINIMUM], tmp_path)


@pytest.mark.lengthy
def test_added_fields_avoid_numbers_reserved_for_contract(tmp_path: Path) -> None:
    assert find_reserved_fields(OUR_PROTO, tmp_path) == []


@pytest.mark.lengthy
def test_added_field_with_reserved_number_is_detected(tmp_path: Path) -> None:
    changed = edit_proto(r"(message FileMetadata \{.*?request_id = )\d+", r"\g<1>15")
    assert find_reserved_fields(changed, tmp_path) == ["FileMetadata.request_id = 15"]
