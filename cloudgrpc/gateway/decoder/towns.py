"""Name the towns and the country at a location (offline reverse geocoding), using the table from scripts/places.py.

The table is a grid of separately compressed cells, so a lookup only unpacks the towns nearby. It has no borders: a town
is a circle that grows with its population.
"""

from __future__ import annotations

import math
import zlib
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import msgspec

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.gateway.decoder.messages import Location

TABLE_PATH = Path(__file__).with_name("towns.bin")

KM_PER_DEGREE = 111.2
# How far away the nearest town can be and still give its name, or its country. The second is also the largest radius.
MAX_TOWN_KM = 30
MAX_COUNTRY_KM = 75
MIN_RADIUS_KM = 3
# A town's radius is the square root of its population divided by this, which gives 14 km for a million people.
RADIUS_DIVISOR = 70
# A country that lies inside another country's city.
_SURROUNDING_COUNTRIES = {"VA": "IT"}


class TownTable(msgspec.Struct):
    credit: str
    # Each country's `places.format_names`, by its code.
    countries: dict[str, str]
    # Compressed lines of latitude, longitude, population in thousands, country code and `places.format_names`.
    cells: dict[int, bytes]


class _Town(NamedTuple):
    distance_km: float
    radius_km: float
    country: str
    names: str


def get_cell(latitude: float, longitude: float) -> int:
    """Return the number of the square degree that contains a point."""
    return math.floor(latitude + 90) * 360 + math.floor(longitude) % 360


def find_place(location: Location) -> list[str]:
    """Return the lines that `core.search.places` describes, or none for a location that's far from any town."""
    table = msgspec.msgpack.decode(TABLE_PATH.read_bytes(), type=TownTable)
    towns = sorted(_iter_towns_near(table, *location))
    if not towns:
        return []
    nearest = towns[0]
    country = _SURROUNDING_COUNTRIES.get(nearest.country, nearest.country)
    chosen = [nearest] if nearest.distance_km <= MAX_TOWN_KM else []
    # The nearest town is often a suburb, so add the one whose centre is relatively closest (Yokohama) and the largest
    # (Tokyo). Kinshasa's circle covers Brazzaville, so stay in one country.
    if covering := [town for town in towns if town.distance_km <= town.radius_km and town.country == country]:
        chosen.append(min(covering, key=lambda town: town.distance_km / town.radius_km))
        chosen.append(max(covering, key=lambda town: town.radius_km))
    return [*dict.fromkeys(town.names for town in chosen), table.countries[country]]


def _iter_towns_near(table: TownTable, latitude: float, longitude: float) -> Iterator[_Town]:
    # A flat map is accurate enough over these distances. The minimum only applies at the poles.
    narrowing = max(math.cos(math.radians(latitude)), 0.01)
    reach = MAX_COUNTRY_KM / KM_PER_DEGREE
    cells = {
        get_cell(row, column)
        for row in _get_cell_range(latitude, reach)
        for column in _get_cell_range(longitude, reach / narrowing)
    }
    for cell in cells & table.cells.keys():
        for line in zlib.decompress(table.cells[cell]).decode().split("\n"):
            north, east, thousands, country, names = line.split(" ", 4)
            degrees_east = math.remainder(float(east) - longitude, 360)
            distance_km = KM_PER_DEGREE * math.hypot(float(north) - latitude, degrees_east * narrowing)
            if distance_km <= MAX_COUNTRY_KM:
                radius_km = max(MIN_RADIUS_KM, math.sqrt(int(thousands) * 1000) / RADIUS_DIVISOR)
                yield _Town(distance_km, radius_km, country, names)


def _get_cell_range(centre: float, reach: float) -> range:
    return range(math.floor(centre - reach), math.floor(centre + reach) + 1)
