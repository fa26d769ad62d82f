"""Test that a master key can't be removed while files would be unreadable without it."""

import base64
import os
import shutil

import pytest

from cloudgrpc.errors import Exit


@pytest.mark.parametrize(
    ("settings", "reason"), [({}, "still in use on"), ({"admin_key": "an outdated admin key"}, "admin key")]
)
def test_master_key_that_gateway_still_uses_is_not_removed(user, tmp_path, settings, reason):
    cluster = user.cluster
    user.upload("photo", b"photo")
    ((key_id,),) = cluster.rows(f"SELECT substr(wrapped_key, 1, 8) FROM account WHERE email = '{user.email}'")
    # Rotate the key in a copy of the secrets, so that the gateway never rewraps the account's key.
    key_file = shutil.copytree(cluster.data / "secrets", tmp_path / "secrets") / "master.key"
    keys = base64.encodebytes(os.urandom(32)) + key_file.read_bytes()
    key_file.write_bytes(keys)
    os.utime(key_file, (0, 0))

    flags = ("--data-dir", str(tmp_path), "--gateway", cluster.address)
    result = cluster.run("secrets", *flags, "remove", "master", key_id, "--yes", **settings)

    assert result.returncode == Exit.NOT_NOW, result.stderr
    assert reason in result.stderr
    assert key_file.read_bytes() == keys
