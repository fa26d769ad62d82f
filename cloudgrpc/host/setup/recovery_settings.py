"""Bring an older data folder's settings, secrets and recovery code up to date from the kit on the disks."""

from __future__ import annotations

from contextlib import nullcontext, suppress
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.base.old_formats import encodings
from cloudgrpc.client.admin.secrets.code import adopt_newer_code, report_added_keys, report_replaced_secrets
from cloudgrpc.client.terminal import recovery_kit
from cloudgrpc.common.language import tr, translate
from cloudgrpc.common.network import home_address
from cloudgrpc.common.trust import (
    kit_master_keys,
    kit_secrets,
    private_files,
    recovery_kit_sealing,
    sealed_recovery_kit,
    secrets_backup,
)
from cloudgrpc.common.trust.newer_codes import NODE_FOLDER_PREFIX, NewerCodes
from cloudgrpc.common.trust.sealing_keys import SealingKeys
from cloudgrpc.common.trust.secret_files import SecretFile
from cloudgrpc.common.trust.secrets import CLUSTER, MASTER, secret_path, secrets_folder
from cloudgrpc.errors import RecoveryCodeIncomplete, RecoveryCodeWrong, SettingsWrong
from cloudgrpc.host.setup import recovery_address, recovery_damage
from cloudgrpc.host.setup.flags import OWN_DISKS
from cloudgrpc.host.setup.settings_file import SettingsFile

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable
    from contextlib import AbstractContextManager
    from pathlib import Path

    from cloudgrpc.common.trust.secrets_backup import ListedDisk
    from cloudgrpc.config import Config, Key

SETTINGS_FILE, ENV_FILE = secrets_backup.SETTINGS_FILES

# The settings that contain this data folder's keys, or say where its keys, database and nodes are. The kit's values
# could point to files that only the newer data folder had. None stands for the whole section.
KEPT_SETTINGS: dict[str, tuple[str, ...] | None] = {
    "data": None,
    "database": None,
    "encryption": ("master_key", "master_key_file", "old_master_keys"),
    "cluster": ("secret", "secret_file", "old_secrets"),
    "gateway": ("digest_key",),
    "admin": ("key",),
}


@dataclass
class DataFolderUpdate:
    """Asks for the recovery sheet at most once, and only if the disks' kit differs from the data folder.

    `restart` restarts the server with the kit's disks, and returns the IDs of the nodes on this machine. `kit_path` is
    the argument of `--recover`.
    """

    config: Config
    settings_folder: Path
    kit_path: Path
    restart: Callable[[list[ListedDisk]], Iterable[str]]
    as_service: Callable[[], AbstractContextManager[None]] = nullcontext
    # False if the data folder has just been created from the kit.
    is_needed: bool = True
    may_have_old_settings: bool = False
    # Whether any setting or secret has changed, so that the services must restart.
    has_new_settings: bool = False
    _has_asked: bool = False
    _is_restored: bool = False
    _kit: dict[str, bytes] | None = None
    _code: str = field(default="", repr=False)

    def add_keys(self) -> bool:
        """Add the kit's master keys and recovery code, and return whether any key was new."""
        kit = self._open_kit()
        if kit is None:
            return False
        with self.as_service():
            results = []
            if secret_path(self.config, MASTER):
                results = [SecretFile(self.config, "master").add(line) for line in _list_master_keys(kit)]
            SealingKeys(secrets_folder(self.config)).restore(kit.get(secrets_backup.SEALING_KEY_FILE, b""))
        added = [fingerprint for fingerprint, is_new in results if is_new]
        report_added_keys(added)
        return bool(added)

    def restore(self) -> Iterable[str] | None:
        """Restore the kit's keys, settings and disks. Return the local nodes' IDs if the server had to restart."""
        listed = self.restore_files()
        return None if listed is None else self.restart(listed)

    def restore_files(self) -> list[ListedDisk] | None:
        """Restore the kit's keys and settings, and return its disks. Return None if there's nothing new to apply."""
        if self._is_restored:
            return None
        kit = self._open_kit()
        if kit is None:
            self.may_have_old_settings = not self._is_current()
            self._hold_kit_back()
            return None
        self.add_keys()
        sealed_at_us = self._find_kit_date()
        with self.as_service():
            outdated = kit_secrets.list_outdated(self.config, sealed_at_us, self.settings_folder / SETTINGS_FILE)
            replaced_folder = kit_secrets.replace_files(self.config, kit, outdated)
            self._replace_settings(kit, outdated)
            kit_secrets.advance_known_date(self.config, sealed_at_us)
        report_replaced_secrets(replaced_folder)
        self.has_new_settings |= replaced_folder is not None
        self._is_restored = True
        return msgspec.json.decode(kit.get(secrets_backup.DISKS_FILE, b"[]"), type=list[secrets_backup.ListedDisk])

    def has_replaced_code(self) -> bool:
        """Return whether the data folder may have a recovery code or secret that has been replaced.

        This reads the disks, because the gateway only finds out from a node's next heartbeat.
        """
        with self.as_service():
            return bool(NewerCodes(self.config).find())

    def confirm_newer_code(self) -> bool:
        """Ask for the sheet if the disks have a newer code or kit, and return whether any of its secrets were taken."""
        has_skipped_sheet = self._has_asked and self._kit is None
        if has_skipped_sheet or not self.has_replaced_code():
            return False
        self._has_asked = True
        adopt = partial(adopt_newer_code, self.config, self.settings_folder / SETTINGS_FILE)
        must_restart = False
        with self.as_service():
            if self._code:
                # A disk that the data folder didn't know can have a later kit than the one that was opened.
                with suppress(RecoveryCodeWrong):
                    must_restart = adopt(self._code)
            else:
                _announce_newer_kit()
                with suppress(RecoveryCodeIncomplete):
                    must_restart = recovery_kit.ask_code(adopt)
        if must_restart:
            self.has_new_settings = True
            self.restart([])
        return must_restart

    def has_all_keys(self) -> bool:
        """Return whether the data folder is known to have every master key in the disks' kit."""
        return (self._kit is not None and secret_path(self.config, MASTER) is not None) or self._is_current()

    def _is_current(self) -> bool:
        """Return whether the newest kit on this machine's disks is the one that the data folder would create."""
        if not self.is_needed:
            return True
        newest = self._find_newest_kit()
        with self.as_service():
            key = SealingKeys(secrets_folder(self.config)).load_current_key()
            if newest is None or key is None:
                return False
            files = secrets_backup.build_kit(self.config, key=key, settings_folder=self.settings_folder).files
        return recovery_kit_sealing.compute_kit_id(files, key) == newest[0].kit_id

    def _open_kit(self) -> dict[str, bytes] | None:
        """Return the newer kit, or None if there is none or the admin doesn't have the sheet. Raises: SetupFailed."""
        if self._has_asked or self._is_current():
            return self._kit
        newest = self._find_newest_kit()
        if self.kit_path is not OWN_DISKS:
            kit = recovery_kit.open_kit(self.kit_path)
        elif newest is None:
            return None
        else:
            _announce_newer_kit()
            try:
                kit = recovery_kit.ask_code(partial(self._unseal, newest[1]))
            except RecoveryCodeIncomplete:
                self._has_asked = True
                return None
        with self.as_service():
            recovery_damage.check_kit({}, kit, self.config.data_folder)
        self._has_asked, self._kit = True, kit
        return kit

    def _unseal(self, path: Path, code: str) -> dict[str, bytes]:
        """Open a sealed kit, and remember its code. Raises: RecoveryCodeWrong."""
        kit = recovery_kit_sealing.unseal(sealed_recovery_kit.read(path), code)
        if kit is None:
            raise RecoveryCodeWrong
        self._code = code
        return kit

    def _find_kit_date(self) -> int:
        """Return when the kit that `_open_kit` returned was made."""
        if self.kit_path is not OWN_DISKS:
            return recovery_kit.read_date(self.kit_path)
        newest = self._find_newest_kit()
        return newest[0].sealed_at_us if newest else 0

    def _hold_kit_back(self) -> None:
        """Keep the server from overwriting a later kit that wasn't opened. A gateway can't always tell by itself."""
        newest = self._find_newest_kit()
        if newest and self.may_have_old_settings:
            codes = NewerCodes(self.config)
            with self.as_service():
                if report := codes.read_disk(newest[1].parent.name.removeprefix(NODE_FOLDER_PREFIX)):
                    codes.record(msgspec.structs.replace(report, is_later_kit=True))

    def _find_newest_kit(self) -> tuple[sealed_recovery_kit.RecoveryKitLabel, Path] | None:
        kits = []
        with self.as_service():
            for store in self.config.data_folder.glob("node_storage_*"):
                path = store / sealed_recovery_kit.FILE_NAME
                with suppress(OSError):
                    if label := sealed_recovery_kit.parse_label(sealed_recovery_kit.read(path)):
                        kits.append((label, path))
        return max(kits, default=None)

    def _replace_settings(self, kit: dict[str, bytes], outdated: Collection[Key]) -> None:
        """Write the kit's settings after saving the old ones. If they wouldn't work here, only unpack them."""
        if not secrets_backup.has_settings(kit):
            self.may_have_old_settings = True
            return
        old_files = secrets_backup.read_settings_files(self.settings_folder)
        try:
            restored = merge_settings(kit, old_files, self.settings_folder / SETTINGS_FILE, outdated)
        except SettingsWrong as error:
            path, *_ = secrets_backup.unpack_settings(self.config, kit)
            print(tr("The settings stored on the disks can't be used here, so they were saved in {path}.", path=path))
            print(translate(error), flush=True)
            self.may_have_old_settings = True
            return
        recovery_address.replace_lost_address(restored, home_address.get_current_address(), is_asking=True)
        new_files = {ENV_FILE: restored.dotenv.encode(), SETTINGS_FILE: restored.text.encode()}
        changed = {name: content for name, content in new_files.items() if content != old_files.get(name, b"")}
        if not changed:
            return
        copies = self.config.data_folder / recovery_damage.add_timestamp("replaced-settings")
        private_files.make_folder(copies)
        for name, content in old_files.items():
            private_files.write(copies / name, content)
        for name, content in changed.items():
            private_files.write(self.settings_folder / name, content)
        self.has_new_settings = True
        print(tr("The settings were restored from the disks. The old ones are in {folder}.", folder=copies), flush=True)


def _announce_newer_kit() -> None:
    print(tr("The disks may have newer settings and keys. If you don't have your sheet, press Enter."), flush=True)


def merge_settings(
    kit: dict[str, bytes], old_files: dict[str, bytes], path: Path, outdated: Collection[Key] = ()
) -> SettingsFile:
    """Return the kit's settings, with the old values of `KEPT_SETTINGS` except for the `outdated` secrets.

    Raises: SettingsWrong if they're unusable.
    """
    old = _parse_settings(old_files, path).load([])
    kept = _select_kept_settings(old)
    if not secret_path(old, MASTER):
        # There's no key file to add the kit's master keys to.
        known = {old.encryption.master_key, *old.encryption.old_master_keys}
        added = [line for line in _list_master_keys(kit) if line not in known]
        kept["encryption", "old_master_keys"] = [*old.encryption.old_master_keys, *added]

    restored = _parse_settings(kit, path)
    in_kit = _select_kept_settings(restored.load([]))
    for setting in [*outdated, *([("cluster", "old_secrets")] if CLUSTER in outdated else [])]:
        # A secret that's read from a file of the admin's has been replaced there.
        if not any(values.get((setting[0], f"{setting[1]}_file")) for values in (kept, in_kit)):
            kept[setting] = in_kit[setting]
    for (section, key), value in kept.items():
        if in_kit[section, key] != value:
            restored.put(section, **{key: value})
    # A variable in .env overrides the file.
    if _select_kept_settings(restored.load()) != kept:
        raise SettingsWrong(faults=tr("{path} specifies a different database or key", path=path.with_name(ENV_FILE)))
    return restored


def _parse_settings(files: dict[str, bytes], path: Path) -> SettingsFile:
    text, dotenv = (encodings.decode_leniently(files.get(name, b"")) for name in (SETTINGS_FILE, ENV_FILE))
    return SettingsFile(text, dotenv, path)


def _select_kept_settings(config: Config) -> dict[tuple[str, str], object]:
    selected: dict[tuple[str, str], object] = {}
    for section, keys in KEPT_SETTINGS.items():
        values = msgspec.json.decode(msgspec.json.encode(getattr(config, section)))
        selected |= {(section, key): values[key] for key in keys or values}
    return selected


def _list_master_keys(kit: dict[str, bytes]) -> Iterable[str]:
    return kit_master_keys.list_lines(kit, kit_master_keys.load_settings(kit))
