"""Connect to gateways, and remember which ones use TLS and which certificate authorities (CAs) to trust for each.

<config folder>/cloudgrpc/
  gateways.json       gateway address -> CAs to trust, as PEM; "" for the system's trusted CAs
  gateways.lock       locked while gateways.json is being updated
"""

from __future__ import annotations

import sys
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.base.text import text_files
from cloudgrpc.client.session import Gateway, config_folder
from cloudgrpc.common.network import rpc
from cloudgrpc.common.network.rpc import Tls
from cloudgrpc.common.system import locks
from cloudgrpc.common.system.files import write_private
from cloudgrpc.errors import LocalFile, SettingsWrong

if TYPE_CHECKING:
    from cloudgrpc.config import Config

# The path of the cluster's CA certificate within the data folder of a gateway or node.
OWN_CA = Path("certs", "ca.crt")


class KnownGateways:
    """Gateways that this client has reached over TLS, and will never connect to in plaintext again."""

    def __init__(self, folder: Path) -> None:
        self.file = folder / "gateways.json"
        self._folder = folder

    def roots(self, address: str) -> str | None:
        """Return the CA certificates to trust for a gateway, or None if it isn't known to use TLS.

        Raises: LocalFile if the file exists but can't be read. Ignoring that could lead to a plaintext connection.
        """
        return self._read().get(_key(address))

    def entry_for(self, address: str) -> str:
        """Return the saved entry that applies to `address`.

        A gateway that is known to use TLS keeps using it, whether it's given on its own or in any list of addresses.
        """
        known = self._read()
        named = set(rpc.split_addresses(_key(address)))
        if _key(address) in known:
            return address
        return next((entry for entry in known if named.intersection(rpc.split_addresses(entry))), address)

    def remember(self, address: str, roots: str) -> None:
        self._set(address, roots)

    def forget(self, address: str) -> None:
        self._set(address, None)

    def addresses(self) -> list[str]:
        return list(self._read())

    def _set(self, address: str, roots: str | None) -> None:
        """Save a gateway's trusted CAs as PEM. Pass "" for the system's CAs, or None to forget the gateway."""
        if self._read().get(_key(address)) == roots:
            return
        try:
            self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            with locks.lock_file(self._folder / "gateways.lock"):
                known = self._read() | {_key(address): roots}
                if roots is None:
                    del known[_key(address)]
                write_private(self.file, [msgspec.json.format(msgspec.json.encode(known))])
        except OSError as error:
            raise LocalFile(path=error.filename or self._folder, reason=error.strerror or error) from error

    def _read(self) -> dict[str, str]:
        try:
            return msgspec.json.decode(self.file.read_bytes(), type=dict[str, str])
        except FileNotFoundError:
            return {}
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            raise LocalFile(path=self.file, reason=f"the file is damaged: {error}") from error
        except OSError as error:
            raise LocalFile(path=self.file, reason=error.strerror or error) from error


def connect(config: Config, address: str, *, wants_system: bool = False, remembers: bool = True) -> Gateway:
    """Connect to the gateway at `address`, using TLS if any of the following is true:

    - The settings (--ca, --tls) ask for it.
    - This client has reached the gateway over TLS before.
    - The gateway belongs to the local data folder, and that folder contains certificates.

    The CAs are saved after the first successful request. Callers that are only checking the connection can pass False
    for `remembers`. `wants_system` means that the user passed --tls, so the system's CAs are trusted.

    Raises: SettingsWrong, LocalFile; PlaintextCall if a plaintext connection to another machine isn't allowed.
    """
    known = KnownGateways(config_folder())
    roots = _read_ca_from_flags(config, wants_system=wants_system)
    if roots is None and address == config.gateway_address:
        # Prefer the local CAs to the saved ones, which may be out of date.
        roots = _read_local_ca(config, address)
    is_remembered = roots is None
    entry = known.entry_for(address) if is_remembered else address
    if roots is None:
        roots = known.roots(entry)
    if roots is None:
        local_roots = _read_local_ca(config, address)
        if local_roots is None:
            rpc.check_call(address, config.cluster.allow_plaintext)
        return Gateway(address) if local_roots is None else Gateway(address, Tls(b"", b"", local_roots.encode()))
    trusted_roots = roots
    hint = f"run: cloudgrpc gateways forget {entry}" if is_remembered else "omit --tls and --ca."

    def remember_gateway() -> None:
        try:
            known.remember(address, trusted_roots)
        except LocalFile as error:
            # Only warn, because the request itself succeeded.
            print(f"Couldn't record that {address} uses TLS: {error}", file=sys.stderr)  # noqa: T201

    return Gateway(
        address,
        Tls(b"", b"", trusted_roots.encode()),
        on_first_response=remember_gateway if remembers else lambda: None,
        way_out=hint,
    )


def _read_ca_from_flags(config: Config, *, wants_system: bool) -> str | None:
    """Return the CA certificates selected by --ca or --tls, or None if neither flag was given."""
    if wants_system:
        return ""
    return _read_ca_file(Path(config.tls.ca_file).expanduser()) if config.tls.ca_file else None


def _read_local_ca(config: Config, address: str) -> str | None:
    """Return the CA certificates in the local data folder, if they apply to this gateway.

    Return None if the gateway is on another machine or has no certificates in this folder.
    """
    is_local = address == config.gateway_address or rpc.are_loopback(address)
    path = config.data_folder / OWN_CA
    return _read_ca_file(path) if is_local and not config.tls.certificate_file and path.is_file() else None


def _read_ca_file(path: Path) -> str:
    try:
        # Comments in the file may contain non-ASCII characters.
        pem = text_files.read(path, errors="replace").encode("ascii", "ignore").decode()
    except ValueError as error:
        raise SettingsWrong(faults=f"{path}: doesn't contain a PEM certificate") from error
    except OSError as error:
        raise LocalFile(path=path, reason=error.strerror or error) from error
    if "-----BEGIN CERTIFICATE-----" not in pem:
        raise SettingsWrong(faults=f"{path}: doesn't contain a PEM certificate")
    return pem


def _key(address: str) -> str:
    return address.strip().lower()
