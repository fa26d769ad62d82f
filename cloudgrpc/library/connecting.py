"""Find the gateway and credentials to use, from the arguments, the environment or the shell's saved sign-in."""

from __future__ import annotations

import logging
import os
from pathlib import Path

from cloudgrpc import config
from cloudgrpc.client.access_key import load_key
from cloudgrpc.client.gateway_choice import choose_address, validate_address
from cloudgrpc.client.outages import OutageWaiter, resolve_retry_s
from cloudgrpc.client.patient_session import RetryingSession
from cloudgrpc.client.session import Session, SessionStore, config_folder
from cloudgrpc.client.trusted_gateways import connect
from cloudgrpc.config import scopes
from cloudgrpc.errors import InvalidField

log = logging.getLogger("cloudgrpc")

# The library only takes settings from environment variables with these prefixes. Others, such as DB_HOST, belong to the
# program that uses the library.
ENV_PREFIXES = (config.PREFIX, "GRPC_SERVER_")


def open_session(
    gateway: str | None, key: str | None, ca_file: str | os.PathLike[str] | None, tls: bool, retry_s: float | None
) -> Session:
    """Set up a session without sending anything yet.

    Raises: SessionEnded if there's no key or saved sign-in; SettingsWrong.
    """
    if key is not None and not key.strip():
        # An empty key must not fall back to the saved sign-in, which would give access to the whole drive.
        raise InvalidField(field="key", reason="must not be empty")
    key = key.strip() if key else load_key()
    retry_s = resolve_retry_s(retry_s)
    explicit_keys: set[config.Key] = set()
    file = os.environ.get("CLOUDGRPC_CONFIG")
    settings = config.load(
        Path(file) if file else None,
        {name: value for name, value in os.environ.items() if name.startswith(ENV_PREFIXES)},
        {("tls", "ca_file"): os.fspath(ca_file)} if ca_file else None,
        # Deliberately a folder with no settings files. Any in the working directory belong to the calling program.
        folder=Path(__file__).parent,
        given=explicit_keys,
        scope=scopes.SHELL,
    )
    store = SessionStore(config_folder())
    address = settings.gateway_address if gateway is None else validate_address(gateway, "gateway")
    # Like the shell, default to the gateway of the last sign-in, unless an argument or setting specifies one. Never
    # send an access key to a gateway that was only chosen because of a saved sign-in.
    if gateway is None and not key and not explicit_keys & {("gateway", "host"), ("gateway", "port")}:
        address = choose_address(store, address, is_terminal=False)
    token = key or store.signed_in(address).session_token
    connection = connect(settings, address, wants_system=tls and not ca_file)
    return RetryingSession(connection, token, OutageWaiter(connection, retry_s, log.warning))
