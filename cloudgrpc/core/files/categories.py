"""Group file extensions into the categories that a search can filter by."""

from __future__ import annotations

from cloudgrpc.core.files.mime_types import BY_EXTENSION


def _list_extensions(type_prefix: str) -> frozenset[str]:
    return frozenset(extension for extension, mime_type in BY_EXTENSION.items() if mime_type.startswith(type_prefix))


EXTENSIONS = {
    "document": frozenset({"doc", "docx", "docm", "odt", "rtf", "pages", "txt", "md", "markdown", "epub"}),
    "spreadsheet": frozenset({"xls", "xlsx", "xlsm", "ods", "numbers", "csv", "tsv"}),
    "presentation": frozenset({"ppt", "pptx", "pptm", "pps", "ppsx", "odp"}),
    "pdf": frozenset({"pdf"}),
    "image": _list_extensions("image/"),
    "video": _list_extensions("video/"),
    "audio": _list_extensions("audio/"),
    "archive": frozenset({"zip", "rar", "7z", "tar", "gz", "tgz", "bz2", "xz", "zst"}),
}


def contains(category: str, name: str) -> bool:
    """Return whether a file with this name belongs to the category."""
    _, dot, extension = name.rpartition(".")
    return bool(dot) and extension.lower() in EXTENSIONS[category]
