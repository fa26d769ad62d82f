"""Remember which nodes have a newer recovery code or kit than the data folder, as when an older one is put back.

The folder's own code or secrets may have been replaced because they leaked. Reports are stored in
`secrets/newer-codes.json`, because the disk that has the newer kit may be the next to fail. A report stops counting
once the folder has caught up with that kit, or has a later code.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import msgspec

from cloudgrpc.base.old_formats import encodings
from cloudgrpc.common.trust import kit_secrets, private_files, recovery_kit_sealing, sealed_recovery_kit, secrets_backup
from cloudgrpc.common.trust.sealing_keys import SealingKeys
from cloudgrpc.common.trust.secret_files import SecretFile
from cloudgrpc.common.trust.secrets import MASTER, is_generated, secrets_folder
from cloudgrpc.core.encryption import rotation

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Config

RECORD_FILE = "newer-codes.json"
NODE_FOLDER_PREFIX = "node_storage_"


class CodeReport(msgspec.Struct, frozen=True):
    """The label of a node's sealed kit."""

    node_id: str
    code_made_at: int
    kit_id: bytes
    # Whether it was read from one of this machine's disks. Otherwise it's only the node's word.
    is_local: bool
    # Only known if `is_local`.
    sealed_at_us: int = 0
    # Whether the kit was sealed after this folder's last one, and has different secrets or settings.
    is_later_kit: bool = False


class AdoptedKit(NamedTuple):
    added_key_ids: list[str]
    # The folder with the secrets that the kit's replaced, if any.
    replaced_folder: Path | None
    # The kit's settings files, if they differ. They're saved where they have no effect.
    settings_paths: list[Path]


class NewerCodes:
    """Methods raise SettingsWrong or LocalFile if the secrets folder can't be used."""

    def __init__(self, config: Config) -> None:
        self._config = config
        self._folder = secrets_folder(config)
        self._keys = SealingKeys(self._folder)

    def find(self) -> list[CodeReport]:
        """Return the newer codes that were recorded, or are on this machine's disks."""
        on_disks = filter(None, map(self.read_disk, self.list_local_node_ids()))
        return self._select_newer([*self.read_record(), *on_disks])

    def list_recorded(self) -> list[CodeReport]:
        return self._select_newer(self.read_record())

    def read_record(self) -> list[CodeReport]:
        """Return the stored reports, including those that no longer count."""
        content = private_files.read(self._folder / RECORD_FILE, is_secret=False)
        try:
            return msgspec.json.decode(content or b"[]", type=list[CodeReport])
        except ValueError:
            return []

    def record(self, report: CodeReport) -> None:
        with private_files.lock_folder(self._folder):
            reports = self._select_newer([*self.read_record(), report])
            private_files.write(self._folder / RECORD_FILE, msgspec.json.encode(reports))

    def list_local_node_ids(self) -> list[str]:
        folders = self._config.data_folder.glob(f"{NODE_FOLDER_PREFIX}*")
        return [folder.name.removeprefix(NODE_FOLDER_PREFIX) for folder in folders]

    def read_disk(self, node_id: str) -> CodeReport | None:
        label = sealed_recovery_kit.parse_label(self._read_kit(node_id))
        if label is None:
            return None
        return CodeReport(node_id, label.code_made_at, label.kit_id, is_local=True, sealed_at_us=label.sealed_at_us)

    def adopt(self, report: CodeReport, code: str, config_file: Path | None) -> AdoptedKit | None:
        """Switch to `code` and take its kit's secrets if it's the reported one, or return None."""
        key = recovery_kit_sealing.derive_sealing_key(code, report.code_made_at)
        files = recovery_kit_sealing.unseal(self._read_kit(report.node_id), code)
        if files is None or files.get(secrets_backup.SEALING_KEY_FILE) != msgspec.json.encode(key):
            # Without the kit itself, its ID proves the code, provided that the secrets and settings are the same.
            files = secrets_backup.build_kit(self._config, config_file, key).files
            if recovery_kit_sealing.compute_kit_id(files, key) != report.kit_id:
                return None
        # Do this first, because the kit will be replaced, and may have the only copy of a later key or setting.
        fingerprints = self._add_master_keys(files.get("secrets/master.key", b""))
        outdated = kit_secrets.list_outdated(self._config, report.sealed_at_us, config_file)
        replaced_folder = kit_secrets.replace_files(self._config, files, outdated)
        own_files = secrets_backup.build_kit(self._config, config_file, key).files
        has_other_settings = any(files.get(name) != own_files.get(name) for name in secrets_backup.SETTINGS_FILES)
        settings_paths = secrets_backup.unpack_settings(self._config, files) if has_other_settings else []
        kit_secrets.advance_known_date(self._config, report.sealed_at_us)
        self._keys.restore(msgspec.json.encode(key))
        return AdoptedKit(fingerprints, replaced_folder, settings_paths)

    def _add_master_keys(self, content: bytes) -> list[str]:
        if not is_generated(self._config, MASTER):
            return []
        results = map(SecretFile(self._config, "master").add, rotation.parse_lines(encodings.decode_leniently(content)))
        return [fingerprint for fingerprint, is_new in results if is_new]

    def _read_kit(self, node_id: str) -> bytes:
        folder = self._config.data_folder / f"{NODE_FOLDER_PREFIX}{node_id}"
        try:
            return sealed_recovery_kit.read(folder / sealed_recovery_kit.FILE_NAME)
        except OSError:
            return b""

    def _select_newer(self, reports: list[CodeReport]) -> list[CodeReport]:
        """Return one report for each node with a newer code or kit, newest first. Without a code, no kit is sent."""
        key = self._keys.load_current_key() if reports else None
        if key is None:
            return []
        known_at_us = kit_secrets.read_known_date(self._config) or 0

        def is_newer(report: CodeReport) -> bool:
            if report.code_made_at == key.made_at:
                return report.is_later_kit and report.sealed_at_us > known_at_us
            return report.code_made_at > key.made_at

        def rank(report: CodeReport) -> tuple[bool, int, int]:
            return report.is_local, report.code_made_at, report.sealed_at_us

        by_node = {report.node_id: report for report in sorted(filter(is_newer, reports), key=rank)}
        return sorted(by_node.values(), key=rank, reverse=True)
