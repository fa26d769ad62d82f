"""Read where a photo was taken from its EXIF or XMP metadata, which `tags` finds without decoding the image."""

from __future__ import annotations

import contextlib
import re
from typing import TYPE_CHECKING, Any, BinaryIO

from PIL.ExifTags import GPS, IFD

from cloudgrpc.core.photos.media import SIGNATURE
from cloudgrpc.gateway.decoder import tags
from cloudgrpc.gateway.decoder.messages import LocationResult

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.gateway.decoder.messages import Location

# About 100 metres, which is enough to name a town.
DECIMALS = 3


def read_location(file: BinaryIO, parts: list[tuple[int, int]]) -> LocationResult:
    """Look for a location in these (offset, length) ranges of a file."""
    is_final = False
    for offset, length in parts:
        data = tags.read_part(file, offset, length)
        exifs = tags.carve_exif(data)
        for location in _iter_locations(exifs, data):
            # A camera without a fix writes 0,0.
            if any(location):
                return LocationResult(location)
        is_final = is_final or data.startswith(SIGNATURE) or any(IFD.Exif in exif for exif in exifs)
    return LocationResult(is_final=is_final)


def _iter_locations(exifs: Sequence[Any], data: bytes) -> Iterator[Location]:
    for exif in exifs:
        # A missing, blanked or corrupt tag can raise any error.
        with contextlib.suppress(Exception):
            gps = exif.get_ifd(IFD.GPSInfo)
            latitude = _to_degrees(gps[GPS.GPSLatitude], gps[GPS.GPSLatitudeRef], "NS", limit=90)
            yield latitude, _to_degrees(gps[GPS.GPSLongitude], gps[GPS.GPSLongitudeRef], "EW", limit=180)
    xmp = tags.carve_xmp(data)
    # XMP writes a coordinate as "4,2.9N" or "4,2,54N".
    north, east = (
        re.search(rf"""exif:GPS{name}(?:=["']|>)([\d.,]{{1,60}})([NSEW])""", xmp) for name in ("Latitude", "Longitude")
    )
    if north and east:
        with contextlib.suppress(ValueError):
            latitude = _to_degrees(north[1].split(","), north[2], "NS", limit=90)
            yield latitude, _to_degrees(east[1].split(","), east[2], "EW", limit=180)


def _to_degrees(values: Sequence[Any], hemisphere: str, hemispheres: str, *, limit: int) -> float:
    """Convert degrees, minutes and seconds. Raises an error instead of guessing a missing hemisphere."""
    sign = (1, -1)[hemispheres.index(hemisphere[0].upper())]
    degrees = abs(float(values[0]))
    for value, per_degree in zip(values[1:], (60, 3600), strict=False):
        # Some cameras write unused seconds as 0/0.
        if getattr(value, "denominator", 1):
            degrees += abs(float(value)) / per_degree
    # This also rejects NaN.
    if not 0 <= degrees <= limit:
        raise ValueError(degrees)
    return round(sign * degrees, DECIMALS)
