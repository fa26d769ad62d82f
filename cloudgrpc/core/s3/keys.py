"""Map bucket names and object keys to the names of folders and files."""

from __future__ import annotations

import re

from cloudgrpc.core.files import paths
from cloudgrpc.errors import InvalidField, S3RequestInvalid

_BUCKET_NAME = re.compile(r"[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]")
_BANNED_IN_BUCKET_NAME = re.compile(r"\.[.-]|-\.|^[0-9]+(\.[0-9]+){3}$")


def check_new_bucket_name(name: str) -> None:
    """Apply S3's naming rules, which some clients rely on. Raises: S3RequestInvalid.

    Existing folders are buckets whatever their names.
    """
    if not _BUCKET_NAME.fullmatch(name) or _BANNED_IN_BUCKET_NAME.search(name):
        reason = (
            "The name of a new bucket must be a valid hostname of 3 to 63 characters, using only lower-case letters, "
            "digits, dots and hyphens."
        )
        raise S3RequestInvalid(s3_code="InvalidBucketName", reason=reason)


def split_new_key(key: str) -> tuple[list[str], str]:
    """Return a key's folder names and its file name, which is "" if the key ends in a slash.

    Raises: S3RequestInvalid if a drive can't store the key exactly.
    """
    *folders, name = key.split("/")
    try:
        for part in [*folders, name] if name else folders:
            paths.check_name(part, "Each part of a key")
    except InvalidField as error:
        reason = f"This object key isn't a valid file path. {error}"
        raise S3RequestInvalid(s3_code="InvalidArgument", reason=reason) from error
    return folders, name


def may_exist(name: str) -> bool:
    """Return whether it's worth looking a name up. Earlier releases stored names that new files can't have."""
    return 0 < len(name) <= paths.MAX_NAME_BYTES and "\0" not in name
