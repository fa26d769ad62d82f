"""Reading a photo's location, naming its place, and matching a search against that."""

from __future__ import annotations

import io

import pytest
from PIL import ExifTags, Image
from PIL.TiffImagePlugin import IFDRational

from cloudgrpc.core.files.search_words import SearchWords
from cloudgrpc.core.search.content_words import ContentWords
from cloudgrpc.core.search.places import match_place, pack_place
from cloudgrpc.gateway.decoder import locations, towns
from support.files.media_files import DOUALA, encode_image, scene

pytestmark = pytest.mark.quick

LONDON = (51.5, -0.12)
NEW_YORK = (40.758, -73.985)
BRAZZAVILLE = (-4.27, 15.27)
POINTE_NOIRE = (-4.78, 11.86)
LUBUMBASHI = (-11.66, 27.48)
BLANK = IFDRational(0, 0)


def read_location(kind="JPEG", gps=(), **options):
    exif = Image.Exif()
    exif[ExifTags.Base.Make] = "TECNO"
    exif.get_ifd(ExifTags.IFD.GPSInfo).update(enumerate(gps, 1))
    data = encode_image(scene((16, 16)), kind, exif=exif.tobytes(), **options)
    return locations.read_location(io.BytesIO(data), [(0, len(data))]).location


def find_snippet(location, text):
    words = ContentWords(SearchWords(text, "words").terms)
    match = match_place(words, pack_place(towns.find_place(location)))
    shown = "".join(f"[{part.text}]" if part.is_match else part.text for part in match.snippet)
    return shown if match.found == words.all else None


@pytest.mark.parametrize("kind", ["JPEG", "PNG", "WEBP", "AVIF", "TIFF"])
def test_location_is_read_from_each_format(kind):
    assert read_location(kind, ("S", (22.0, 57.0, 7.0), "W", (43.0, 12.0, 38.0))) == (-22.952, -43.211)


@pytest.mark.parametrize(
    ("gps", "expected"),
    [
        (("S", (0.0, 30.0, 0.0), "W", (0.0, 6.0, 0.0)), (-0.5, -0.1)),
        (("N", (51.0, 30.0, BLANK), "E", (0.0, 0.0, BLANK)), (51.5, 0)),
        (("N", (0.0,) * 3, "E", (0.0,) * 3), None),
        (("\0", (BLANK,) * 3, "\0", (BLANK,) * 3), None),
        (("N", (BLANK,) * 3, "E", (BLANK,) * 3), None),
        (("", (4.0, 3.0, 0.0), "", (9.0, 42.0, 0.0)), None),
        (("N", (91.0, 0.0, 0.0), "E", (9.0, 42.0, 0.0)), None),
        (("N", (4.0, 3.0, 0.0)), None),
        ((), None),
    ],
)
def test_location_keeps_its_signs_and_is_never_guessed(gps, expected):
    assert read_location(gps=gps) == expected


def test_location_is_read_from_embedded_xmp():
    xmp = b'<rdf:RDF><a exif:GPSLatitude="33,36.0N"><exif:GPSLongitude>7,37,12W</exif:GPSLongitude></a></rdf:RDF>'
    assert read_location(xmp=xmp) == (33.6, -7.62)


@pytest.mark.parametrize(
    ("location", "searches"),
    [
        (DOUALA, "Douala; doua; à Douala; Cameroun; douala cameroon"),
        (LONDON, "London; Londres; Angleterre; Royaume-Uni; UK"),
        (NEW_YORK, 'new york; "New York"; aux États-Unis; USA'),
        ((41.902, 12.457), "Vatican; Rome; l’Italie; Italy; en Italie; in Italy; at the Vatican"),
        ((30.05, 31.24), "Le Caire; Égypte"),
        ((39.91, 116.39), "Pékin; Beijing"),
        ((5.33, -4.02), "Abidjan; Côte d'Ivoire; Ivory Coast"),
        ((-22.95, -43.21), "Rio de Janeiro; Brésil"),
        ((35.45, 139.63), "Yokohama"),
        ((-16.8, -179.99), "Fidji"),
        (BRAZZAVILLE, "Brazzaville"),
        (POINTE_NOIRE, "Congo; Congo-Brazzaville; République du Congo"),
        (LUBUMBASHI, "Congo; Congo Kinshasa; RDC"),
    ],
)
def test_place_is_found_in_english_and_french(location, searches):
    assert [text for text in searches.split("; ") if not find_snippet(location, text)] == []


@pytest.mark.parametrize(
    ("location", "text"), [(BRAZZAVILLE, "Kinshasa"), (NEW_YORK, "apple"), (LONDON, "londr"), (DOUALA, "Douala Italie")]
)
def test_place_is_not_found_across_a_border_or_by_part_of_an_alias(location, text):
    assert find_snippet(location, text) is None


@pytest.mark.parametrize(
    ("location", "text"), [(POINTE_NOIRE, "Brazzaville"), (LUBUMBASHI, "Kinshasa"), (DOUALA, "in")]
)
def test_place_is_not_found_by_its_capital_or_a_preposition_alone(location, text):
    assert find_snippet(location, text) is None


@pytest.mark.parametrize("location", [(30, -40), (0.001, 0), (90, 180), (-90, -180)])
def test_location_far_from_any_town_has_no_place(location):
    assert towns.find_place(location) == []


def test_place_snippet_uses_the_name_that_was_searched_for():
    assert find_snippet(LONDON, "londres") == "Lambeth, [Londres]"
    assert find_snippet(DOUALA, "cameroun") == "Douala, [Cameroun]"
