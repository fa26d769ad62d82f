"""Send S3 requests for a model's entries, signed with the cluster's simulated time."""

from __future__ import annotations

from contextlib import contextmanager
from datetime import UTC, datetime
from typing import TYPE_CHECKING
from urllib.parse import quote

from botocore.credentials import Credentials

from drive_model.invariants import require
from support.clients.s3_client import sign
from support.processes.program import HOST

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from drive_model.history import ModelHistory
    from drive_model.model import Entry


@contextmanager
def use_s3(history: ModelHistory, file: Entry) -> Iterator[Callable[..., bytes]]:
    """Yield a function that sends a request for a file with a new key, requires success and returns the body."""
    drive = history.drive
    user = history.users[file.owner]
    name = f"s3 {history.serial()}"
    added = user.add_key(name)
    credentials = Credentials(added.s3_access_key_id, added.s3_secret_access_key)

    def send(verb: str, query: str = "", body: bytes | None = None, signed: Mapping[str, str] | None = None) -> bytes:
        target = quote(history.model.path(file)) + query
        signed_at = datetime.fromtimestamp(drive.now_s, UTC)
        headers = sign(credentials, verb, f"http://{HOST}:{drive.web_port}{target}", signed or {}, at=signed_at)
        status, response = drive.http(verb, target, body, **headers)
        require(status < 300, 6, f"{verb} {target} failed with {status}: {response[-300:]!r}")
        return response

    yield send
    user.revoke_key(name)
