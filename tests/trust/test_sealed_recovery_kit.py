"""Tests for parsing recovery codes as people type them, and for opening sealed recovery kits."""

import io
import itertools
from random import Random

import pytest
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from cloudgrpc.client.terminal.recovery_kit import open_kit
from cloudgrpc.common.trust import recovery_kit_sealing, sealed_recovery_kit
from cloudgrpc.core.encryption import recovery_code
from cloudgrpc.errors import RecoveryCodeIncomplete, RecoveryCodeMistyped, RecoveryCodeWrong, SealedKitMissing

pytestmark = pytest.mark.quick

CODE = recovery_code.generate(Random(1).choice)
OTHER_CODE = recovery_code.generate(Random(2).choice)
KEY = recovery_kit_sealing.derive_sealing_key(CODE, 1)


@given(st.randoms())
def test_recovery_code_parsing_tolerates_case_spaces_and_lookalikes(random):
    code = recovery_code.generate(random.choice)
    assert recovery_code.parse(code.lower().translate(str.maketrans("01258v-", "OlzSBu "))) == code


def test_recovery_code_typo_is_reported_with_its_group():
    group = CODE.split("-")[3]
    letters = recovery_code.ALPHABET + "É"
    typos = {group[:index] + letter + group[index + 1 :] for index, letter in itertools.product(range(5), letters)}
    swaps = {group[:index] + group[index + 1] + group[index] + group[index + 2 :] for index in range(4)}
    for wrong in (typos | swaps) - {group}:
        with pytest.raises(RecoveryCodeMistyped, match="group 4 "):
            recovery_code.parse(CODE.replace(group, wrong))
    with pytest.raises(RecoveryCodeIncomplete, match="34"):
        recovery_code.parse(CODE[1:])


def put(folder, sealed):
    folder.mkdir(parents=True)
    (folder / sealed_recovery_kit.FILE_NAME).write_bytes(sealed)


def test_open_kit_prefers_newest_authentic_over_older_damaged_and_forged(tmp_path, monkeypatch, capsys):
    put(tmp_path / "old", recovery_kit_sealing.seal({"key": b"old"}, KEY, 1))
    put(tmp_path / "disk/deep/node", recovery_kit_sealing.seal({"key": b"new"}, KEY, 2))
    put(tmp_path / "cut", recovery_kit_sealing.seal({"key": b"cut"}, KEY, 3)[:-1])
    put(tmp_path / "forged", recovery_kit_sealing.seal({"key": b"forged"}, replace(KEY, hmac_key=bytes(32)), 4))
    monkeypatch.setattr("sys.stdin", io.StringIO(f"{CODE}\n{CODE}\n{OTHER_CODE}\n"))
    assert open_kit(tmp_path) == {"key": b"new"}
    warnings = capsys.readouterr().err
    assert "cut/recovery.sealed is damaged" in warnings
    assert "forged/recovery.sealed appears to be a newer" in warnings
    assert open_kit(tmp_path / "old" / sealed_recovery_kit.FILE_NAME) == {"key": b"old"}
    with pytest.raises(RecoveryCodeWrong):
        open_kit(tmp_path)
    with pytest.raises(SealedKitMissing):
        open_kit(tmp_path / "cut")


def test_keys_kept_on_the_server_depend_on_the_code_and_cannot_open_a_kit():
    other = recovery_kit_sealing.derive_sealing_key(OTHER_CODE, 1)
    assert len({KEY.public_key, KEY.hmac_key, other.public_key, other.hmac_key}) == 4
    assert X25519PrivateKey.from_private_bytes(KEY.hmac_key).public_key().public_bytes_raw() != KEY.public_key
    assert recovery_kit_sealing.compute_kit_id({"key": b"a"}, KEY) != recovery_kit_sealing.compute_kit_id(
        {"key": b"a"}, other
    )
