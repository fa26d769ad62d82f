"""Test that a master key can't be removed while files would be unreadable without it."""

import base64
import os
import shutil

from cloudgrpc.errors import SecretInUse


def test_master_key_that_gateway_still_uses_is_not_removed(user, tmp_path):
    cluster = user.cluster
    user.upload("photo", b"photo")
    ((key_id,),) = cluster.rows(f"SELECT substr(wrapped_key, 1, 8) FROM account WHERE email = '{user.email}'")
    # Rotate the key in a copy of the secrets, so that the gateway never rewraps the account's key.
    key_file = shutil.copytree(cluster.data / "secrets", tmp_path / "secrets") / "master.key"
    keys = base64.encodebytes(os.urandom(32)) + key_file.read_bytes()
    key_file.write_bytes(keys)
    os.utime(key_file, (0, 0))

    flags = ("--data-dir", str(tmp_path), "--gateway", cluster.address)
    result = cluster.run("secrets", *flags, "remove", "master", key_id, "--yes")

    assert result.returncode == SecretInUse.exit_code, result.stderr
    assert "still in use on" in result.stderr
    assert key_file.read_bytes() == keys
