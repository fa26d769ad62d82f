"""The server's settings that concern S3."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from cloudgrpc.core.s3 import presigned
from cloudgrpc.errors import S3RequestInvalid

if TYPE_CHECKING:
    from cloudgrpc.config import Config


@dataclass(frozen=True)
class S3Policy:
    # The hostnames in the server's URLs.
    hosts: frozenset[str]
    is_encrypting: bool
    # The longest lifetime of a presigned URL, or 0 if public links are turned off.
    presigned_days: int

    @classmethod
    def from_config(cls, config: Config) -> S3Policy:
        urls = "//localhost", config.web.public_url, *config.web.other_urls
        hosts = frozenset(filter(None, (urlsplit(url).hostname for url in urls)))
        days = min(config.links.max_days or presigned.MAX_DAYS, presigned.MAX_DAYS)
        return cls(hosts, config.encryption.at_rest, days if config.links.enabled else 0)

    def check_path_style(self, host_header: str) -> None:
        """Reject BUCKET.HOST, whose key would be mistaken for a bucket and a key. Raises: S3RequestInvalid."""
        host = host_header.lower().partition(":")[0].removesuffix(".")
        if host not in self.hosts and any(host.endswith(f".{own}") for own in self.hosts):
            reason = "The bucket name must be in the URL's path, not its hostname. Turn on path-style addressing."
            raise S3RequestInvalid(s3_code="InvalidRequest", reason=reason)
