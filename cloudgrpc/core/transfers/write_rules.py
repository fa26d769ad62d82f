"""The ways in which writing a file and writing an S3 object differ."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class WriteRules:
    # Whether a name with its accents encoded differently is rejected, instead of meaning the same file.
    needs_exact_name: bool
    # Whether identical content is still a new version, because it comes with a new date and new metadata.
    always_adds_version: bool
    # Whether a new file may continue a document whose name an editor has just freed. See `meta.files.saves`.
    may_continue_save: bool


FILE_RULES = WriteRules(needs_exact_name=False, always_adds_version=False, may_continue_save=True)
OBJECT_RULES = WriteRules(needs_exact_name=True, always_adds_version=True, may_continue_save=False)
