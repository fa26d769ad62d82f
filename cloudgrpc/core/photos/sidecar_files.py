"""Detect sidecar files, which cameras and apps use to store photo metadata such as the location.

Listings only check the name, because they don't read file content. Downloads also check the content, to catch sidecar
files that were renamed or whose names are too generic to identify them.
"""

from __future__ import annotations

import re

from cloudgrpc.core.photos.media import detect_kind

# The number of bytes at the start of a file that are searched for sidecar signatures.
HEAD_BYTES = 64 << 10

# Matches `a.jpg.json`, `a.jpg.supplemental-metadata(1).json` and Google's truncated forms of the latter.
_PHOTO_JSON_NAME = re.compile(r"(?P<photo>.+?)(?:\.s?|\.su[a-z-]*)?(?:\(\d+\))?\.json", re.DOTALL)

# Pairs of patterns: the start of a format, and a field that shows it describes a photo or video.
_SIGNATURES = [
    # JSON from Google Takeout (photos and albums) and from ExifTool.
    (rb"[{\[]", rb'"(?:photoTakenTime|geoDataExif|latitudeSpan|latitudeE7|(?:\w+:)?GPSLatitude)"\s*:'),
    # XMP, and XML from Sony cameras.
    (rb"<(?:\?xpacket|x:xmpmeta|rdf:RDF)", rb"adobe"),
    (rb"<\?xml", rb'exif:GPSLatitude|name="ExifGPS"'),
    # Drones record their flight path as subtitles.
    (rb"1\r?\n\d\d:", rb"\[latitude ?:|GPS ?\(-?\d"),
    # YAML from PhotoPrism.
    (rb"TakenAt:", rb"\nLat:"),
]


def has_sidecar_name(name: str) -> bool:
    """Return whether the name alone identifies a sidecar file."""
    lower_name = name.lower()
    if not lower_name.endswith(".json"):
        return lower_name.endswith(".xmp")
    match = _PHOTO_JSON_NAME.fullmatch(lower_name)
    is_named_after_photo = match is not None and detect_kind(match["photo"], "") in {"picture", "video"}
    return is_named_after_photo or ".supplemental-m" in lower_name


def has_sidecar_content(head: bytes) -> bool:
    """Return whether a file's first HEAD_BYTES identify it as a sidecar file that may contain a location."""
    text = head.removeprefix(b"\xef\xbb\xbf").lstrip()
    return any(re.match(start, text) and re.search(field, text) for start, field in _SIGNATURES)
