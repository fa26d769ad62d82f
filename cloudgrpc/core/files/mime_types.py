"""Determine a file's MIME type. We use our own table, because the system's varies from machine to machine."""

from __future__ import annotations

UNKNOWN_TYPE = "application/octet-stream"
_OFFICE = "application/vnd.openxmlformats-officedocument"
_OPEN_DOCUMENT = "application/vnd.oasis.opendocument"
_EXTENSIONS = {
    "image/avif": "avif",
    "image/bmp": "bmp",
    "image/gif": "gif",
    "image/heic": "heic",
    "image/heif": "heif hif",
    "image/jpeg": "jpg jpeg jpe jfif",
    "image/jxl": "jxl",
    "image/png": "png",
    "image/svg+xml": "svg",
    "image/tiff": "tif tiff",
    "image/vnd.adobe.photoshop": "psd",
    "image/vnd.microsoft.icon": "ico",
    "image/webp": "webp",
    "image/x-adobe-dng": "dng",
    "image/x-canon-cr2": "cr2",
    "image/x-canon-cr3": "cr3",
    "image/x-fuji-raf": "raf",
    "image/x-nikon-nef": "nef",
    "image/x-olympus-orf": "orf",
    "image/x-panasonic-rw2": "rw2",
    "image/x-pentax-pef": "pef",
    "image/x-samsung-srw": "srw",
    "image/x-sony-arw": "arw",
    "video/3gpp": "3gp",
    "video/3gpp2": "3g2",
    "video/mp2t": "mts m2ts",
    "video/mp4": "mp4 m4v",
    "video/mpeg": "mpg mpeg",
    "video/ogg": "ogv",
    "video/quicktime": "mov",
    "video/webm": "webm",
    "video/x-flv": "flv",
    "video/x-matroska": "mkv",
    "video/x-ms-wmv": "wmv",
    "video/x-msvideo": "avi",
    "audio/aac": "aac",
    "audio/amr": "amr",
    "audio/flac": "flac",
    "audio/midi": "mid midi",
    "audio/mp4": "m4a m4b",
    "audio/mpeg": "mp3",
    "audio/ogg": "ogg oga opus",
    "audio/wav": "wav",
    "audio/webm": "weba",
    "audio/x-aiff": "aif aiff",
    "audio/x-ms-wma": "wma",
    "text/calendar": "ics",
    "text/css": "css",
    "text/csv": "csv",
    "text/html": "html htm",
    "text/javascript": "js mjs",
    "text/markdown": "md markdown",
    "text/plain": "txt text log ini conf toml yaml yml srt tex rst sql sh c h cpp java go rs php",
    "text/tab-separated-values": "tsv",
    "text/vcard": "vcf",
    "text/vtt": "vtt",
    "text/x-python": "py",
    "application/json": "json",
    "application/xml": "xml",
    "application/xhtml+xml": "xhtml",
    "application/pdf": "pdf",
    "application/postscript": "ps eps",
    "application/epub+zip": "epub",
    "application/rtf": "rtf",
    "application/msword": "doc",
    "application/vnd.ms-excel": "xls",
    "application/vnd.ms-powerpoint": "ppt pps",
    "application/vnd.ms-word.document.macroenabled.12": "docm",
    "application/vnd.ms-excel.sheet.macroenabled.12": "xlsm",
    "application/vnd.ms-powerpoint.presentation.macroenabled.12": "pptm",
    f"{_OFFICE}.wordprocessingml.document": "docx",
    f"{_OFFICE}.spreadsheetml.sheet": "xlsx",
    f"{_OFFICE}.presentationml.presentation": "pptx",
    f"{_OFFICE}.presentationml.slideshow": "ppsx",
    f"{_OPEN_DOCUMENT}.text": "odt",
    f"{_OPEN_DOCUMENT}.spreadsheet": "ods",
    f"{_OPEN_DOCUMENT}.presentation": "odp",
    f"{_OPEN_DOCUMENT}.graphics": "odg",
    "application/gzip": "gz tgz",
    "application/vnd.rar": "rar",
    "application/x-7z-compressed": "7z",
    "application/x-bzip2": "bz2",
    "application/x-tar": "tar",
    "application/x-xz": "xz",
    "application/zip": "zip",
    "application/zstd": "zst",
    "application/vnd.android.package-archive": "apk",
    "application/x-iso9660-image": "iso",
    "message/rfc822": "eml",
    "font/otf": "otf",
    "font/ttf": "ttf",
    "font/woff": "woff",
    "font/woff2": "woff2",
}
# Alternative types that browsers and operating systems report instead of the canonical one.
_ALIASES = {
    "application/pdf": "application/x-pdf",
    "audio/aac": "audio/x-aac audio/vnd.dlna.adts",
    "audio/flac": "audio/x-flac",
    "audio/mp4": "audio/x-m4a audio/m4a audio/x-m4b",
    "audio/mpeg": "audio/mp3 audio/x-mp3 audio/x-mpeg",
    "audio/ogg": "audio/opus audio/x-opus+ogg audio/x-vorbis+ogg",
    "audio/wav": "audio/x-wav audio/wave audio/vnd.wave",
    "image/jpeg": "image/jpg image/pjpeg",
    "image/png": "image/x-png",
    "video/mp4": "video/x-m4v",
    "video/x-matroska": "video/matroska",
}
BY_EXTENSION = {ending: mime_type for mime_type, endings in _EXTENSIONS.items() for ending in endings.split()}
_BY_ALIAS = {alias: mime_type for mime_type, aliases in _ALIASES.items() for alias in aliases.split()}


def guess_type(name: str) -> str:
    """Return the MIME type for a name's file extension, or `UNKNOWN_TYPE`."""
    _, dot, extension = name.rpartition(".")
    return BY_EXTENSION.get(extension.lower(), UNKNOWN_TYPE) if dot else UNKNOWN_TYPE


def choose_type(name: str, reported: str) -> str:
    """Return the type that the client reported, falling back to the file extension if it didn't know."""
    return guess_type(name) if normalize_type(reported) in {"", UNKNOWN_TYPE} else reported


def normalize_type(mime_type: str) -> str:
    """Return the canonical form of a MIME type, in lower case and without parameters."""
    bare = mime_type.partition(";")[0].strip().lower()
    return _BY_ALIAS.get(bare, bare)
