"""Read and write objects under a prefix in S3, Google Cloud Storage or Azure. This is the only module that uses
obstore.
"""

from __future__ import annotations

import contextlib
import os
import re
from datetime import timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Any

from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.errors import LocalFile, StoreUnusable, UsageWrong

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Iterator

    from obstore.store import ClientConfig, ObjectStore, RetryConfig

    from cloudgrpc.config import Store

URL = re.compile(r"(s3|gs|az)://[a-z0-9][a-z0-9._-]{1,221}(/[A-Za-z0-9_][A-Za-z0-9._=-]{0,99}){0,8}/?\Z")
ENDPOINT = re.compile(r"https?://([\w.-]+|\[[0-9a-f:]+\])(:(?P<port>\d{1,5}))?(/[\w.-]*)*\Z", re.ASCII)
PROVIDER_VARIABLES = ("AWS_", "GOOGLE_", "AZURE_", "AZURITE_")
# Substrings of obstore's error messages and what they mean, most specific first.
ERROR_CAUSES = {
    "InvalidCertificate": "its TLS certificate isn't trusted; check the ca_file setting",
    "BadScheme": "to use an http:// URL, set it as endpoint in [store]",
    "TimedOut": "the request timed out",
    "ConnectionRefused": "the connection was refused",
    "dns error": "its hostname couldn't be resolved",
    "error sending request": "the connection failed",
}

# The maximum number of objects in one S3 list response.
LIST_PAGE_SIZE = 1000


class BucketError(Exception):
    """A request failed, even after retries. `status` is the HTTP status, or 0 if there was no response."""

    def __init__(self, reason: str, status: int = 0) -> None:
        super().__init__(reason)
        self.status = status

    @property
    def is_transient(self) -> bool:
        return self.status in {0, 408, 429} or self.status >= 500


class Bucket:
    """The objects under a prefix. Any method can raise BucketError."""

    def __init__(self, url: str, settings: Store) -> None:
        """Validate the settings without sending a request. Raises: UsageWrong, StoreUnusable, LocalFile."""
        # Leave the URL out of the error message, since it may contain a password.
        if not URL.match(url):
            raise UsageWrong(
                reason=(
                    "--store must be s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or az://CONTAINER/PREFIX, and names can "
                    "only contain letters, digits and . _ -"
                )
            )
        self.url = url.rstrip("/")
        self._client = _create_client(self.url, settings)

    async def read(self, key: str) -> memoryview | None:
        """Return an object's content, or None if the object or the bucket doesn't exist."""
        with _translate_errors(), contextlib.suppress(FileNotFoundError):
            return memoryview(await (await self._client.get_async(key)).bytes_async())
        return None

    async def size(self, key: str) -> int | None:
        with _translate_errors(), contextlib.suppress(FileNotFoundError):
            return (await self._client.head_async(key))["size"]
        return None

    async def write(self, key: str, data: bytes) -> None:
        with _translate_errors():
            # Use a single request: the parts of an interrupted multipart upload are left behind and still billed.
            await self._client.put_async(key, data, use_multipart=False)

    async def create(self, key: str, data: bytes) -> None:
        """Write an object unless it already exists. Servers without conditional writes overwrite it anyway."""
        from obstore.exceptions import AlreadyExistsError

        try:
            with _translate_errors(), contextlib.suppress(AlreadyExistsError):
                await self._client.put_async(key, data, mode="create")
        except BucketError as error:
            # 501 (Not Implemented) means that the server doesn't support conditional writes.
            if error.status != 501:
                raise
            await self.write(key, data)

    async def delete(self, key: str) -> None:
        with _translate_errors(), contextlib.suppress(FileNotFoundError):
            await self._client.delete_async(key)

    async def list_objects(self, folder: str, after: str = "") -> AsyncGenerator[tuple[str, int]]:
        """Yield the key and size of each object in a folder, in key order, starting after `after`."""
        with _translate_errors():
            async for page in self._client.list(folder or None, offset=after or None, chunk_size=LIST_PAGE_SIZE):
                for entry in page:
                    # Some servers, such as Azurite, ignore the offset.
                    if entry["path"] > after:
                        yield entry["path"], entry["size"]


def _create_client(url: str, settings: Store) -> ObjectStore:
    _check_settings(url, settings)
    options = _build_provider_options(url, settings)
    from obstore.exceptions import BaseError
    from obstore.store import from_url

    if settings.credentials == "settings":
        # obstore merges these variables into every configuration, so a stray one could send chunks to the wrong server.
        for name in [name for name in os.environ if name.startswith(PROVIDER_VARIABLES)]:
            del os.environ[name]
    retries: RetryConfig = {
        "retry_timeout": timedelta(seconds=settings.retry_s),
        "backoff": {"init_backoff": timedelta(milliseconds=50), "max_backoff": timedelta(seconds=1), "base": 3},
        "max_retries": 100,
    }
    try:
        client: ObjectStore = from_url(
            url, client_options=_build_http_options(settings), retry_config=retries, **options
        )
    except BaseError, ValueError:
        # Hide obstore's error message, which may include the secret.
        raise StoreUnusable(url=url, reason="the credentials or ca_file are incomplete or malformed") from None
    return client


def _check_settings(url: str, settings: Store) -> None:
    """Reject values that are invalid in a URL or header. obstore would only notice when signing a request."""
    endpoint = ENDPOINT.match(settings.endpoint)
    if settings.endpoint and not (endpoint and int(endpoint["port"] or 0) <= 65535):
        raise StoreUnusable(url=url, reason="endpoint must be https://HOST[:PORT] or http://HOST[:PORT]")
    if not re.fullmatch(r"[A-Za-z0-9._-]*", settings.region):
        raise StoreUnusable(url=url, reason="region must be a region name, such as eu-west-3")
    if not re.fullmatch(r"[!-~]*", settings.key_id):
        raise StoreUnusable(url=url, reason="key_id must contain only ASCII characters, with no spaces")


def _build_provider_options(url: str, settings: Store) -> dict[str, Any]:
    """Map the settings to the provider's option names. Raises: StoreUnusable if credentials are missing."""
    names = {
        "s3": {"endpoint": "endpoint", "region": "region", "key_id": "access_key_id", "secret": "secret_access_key"},
        "gs": {"endpoint": "base_url", "secret": "service_account_key"},
        "az": {"endpoint": "endpoint", "key_id": "account_name", "secret": "account_key"},
    }[url[:2]]
    missing = [key for key in ("key_id", "secret") if key in names and not getattr(settings, key)]
    if missing and settings.credentials == "settings":
        raise StoreUnusable(url=url, reason=f'set {" and ".join(missing)}, or use credentials = "environment"')
    options = {name: getattr(settings, key) for key, name in names.items() if getattr(settings, key)}
    # Chunks are deleted one at a time anyway, and some servers don't support bulk delete or respond to it with 404.
    return options | {"disable_bulk_delete": True} if url.startswith("s3") else options


def _build_http_options(settings: Store) -> ClientConfig:
    options: ClientConfig = {
        "allow_http": settings.endpoint.startswith("http://"),
        "timeout": timedelta(seconds=settings.timeout_s),
    }
    if settings.ca_file:
        try:
            options["root_certificate"] = Path(settings.ca_file).expanduser().read_bytes()
        except OSError as error:
            raise LocalFile(path=settings.ca_file, reason=describe_os_error(error)) from error
    return options


@contextlib.contextmanager
def _translate_errors() -> Iterator[None]:
    from obstore.exceptions import BaseError

    try:
        yield
    except (BaseError, OSError, ValueError, NotImplementedError) as error:
        raise _summarise_error(str(error)) from None


def _summarise_error(message: str) -> BucketError:
    """Reduce an obstore error message to its cause.

    The full message is dozens of lines long and may contain signed URLs.
    """
    if status := re.search(r"status code: ((\d{3})[\w ]*)", message):
        code = re.search(r"<Code>(\w+)</Code>", message)
        return BucketError(f"HTTP {status[1]}" + (f" ({code[1]})" if code else ""), int(status[2]))
    if "redirect" in message:
        return BucketError("the bucket is in a different region", 301)
    for substring, reason in ERROR_CAUSES.items():
        if substring in message:
            return BucketError(reason)
    return BucketError(re.sub(r"\?\S*", "", message.partition("\n")[0])[:300])
