"""Set a MIME type, based on the file name, for versions that were stored without one."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.files.mime_types import UNKNOWN_TYPE, guess_type
from cloudgrpc.gateway.meta.files.models import Version

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry


def fill_from_name(file: AccessibleEntry) -> None:
    """Set the MIME type of a file uploaded under a temporary name from its final name, as previews need it."""
    is_unknown = (Version.version_id == file.version_id) & (Version.mime_type == UNKNOWN_TYPE)
    Version.update(mime_type=guess_type(file.name)).where(is_unknown).execute()
