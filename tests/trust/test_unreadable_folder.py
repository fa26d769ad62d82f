"""Test that keys in a folder that can't be read are never taken for missing ones, as `Path.exists` would."""

import os
from contextlib import contextmanager

import pytest

from cloudgrpc import config
from cloudgrpc.common.trust import secrets, secrets_backup
from cloudgrpc.common.trust.certificate_authority import CertificateAuthority
from cloudgrpc.common.trust.credentials import Credentials
from cloudgrpc.common.trust.identity import node_identity
from cloudgrpc.host.serve import lost_data
from cloudgrpc.host.setup import machine, recovery_damage

pytestmark = [pytest.mark.quick, pytest.mark.linux]

NOBODY = 65534
READERS = {
    "certificate": lambda settings: Credentials.open(settings.data_folder, node_identity("node1")),
    "CA": lambda settings: CertificateAuthority.open(settings.data_folder),
    "master key": secrets.load_existing_master_keys,
    "kit's settings": lambda settings: secrets_backup.read_settings_files(settings.data_folder),
    "settings to edit": lambda settings: machine.read(settings.data_folder / "config.toml"),
    "keys to recover": recovery_damage.has_keys,
    "database to recover": lost_data.has_database,
}


@contextmanager
def deny_access(folder):
    user = os.geteuid()
    folder.chmod(0)
    os.seteuid(user or NOBODY)
    try:
        yield
    finally:
        os.seteuid(user)
        folder.chmod(0o700)


@pytest.mark.parametrize("name", READERS)
def test_unreadable_folder_is_an_error(tmp_path, name):
    settings = config.load(environment={"CLOUDGRPC_DATA_FOLDER": str(tmp_path)}, folder=tmp_path)
    with deny_access(tmp_path), pytest.raises(PermissionError):
        READERS[name](settings)
