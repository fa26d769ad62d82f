"""Tests for links that strip the location from photos and videos."""

from __future__ import annotations

import asyncio
import io
import struct
import subprocess
import zipfile
from contextlib import suppress

import pytest
import requests
from hypothesis import given, settings
from hypothesis import strategies as st
from PIL import ExifTags, Image, PngImagePlugin

from cloudgrpc.core.photos import location_stripping
from cloudgrpc.core.photos.location_checks import LocationNotRemovable
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import CHUNK, content
from support.clients.shell_user import ShellUser
from support.files.media_files import DOUALA, encode_image, jpeg, scene, video
from support.processes.installed_programs import installed

PLACE_NAME = b"Bonanjo"
XMP = b'<x:xmpmeta xmlns:x="adobe:ns:meta/">' + PLACE_NAME + b"</x:xmpmeta>"
PHOTO = jpeg(size=(64, 48), orientation=6, position=DOUALA)


def geotagged(kind, **options):
    exif = Image.open(io.BytesIO(PHOTO)).getexif()
    exif.get_ifd(ExifTags.IFD.GPSInfo)[ExifTags.GPS.GPSAreaInformation] = PLACE_NAME
    return encode_image(scene((64, 48)), kind, exif=exif.tobytes(), **options)


def png():
    texts = PngImagePlugin.PngInfo()
    texts.add_itxt("XML:com.adobe.xmp", XMP.decode())
    return geotagged("PNG", pnginfo=texts)


PICTURES = {
    "JPEG": lambda: geotagged("JPEG", xmp=XMP, comment=PLACE_NAME),
    "progressive": lambda: geotagged("JPEG", progressive=True),
    "two pictures": lambda: geotagged("JPEG") + geotagged("JPEG"),
    "PNG": png,
    "WebP": lambda: geotagged("WEBP", xmp=XMP),
    "AVIF": lambda: geotagged("AVIF", xmp=XMP),
}


def strip_location(data, name="a"):
    async def read(offset, length):
        return data[offset : offset + length]

    copy = asyncio.run(location_stripping.plan_stripping(name, "", len(data), read))
    return b"".join(
        copy.apply(offset, data[offset : min(offset + 7, copy.size_bytes)]) for offset in range(0, copy.size_bytes, 7)
    )


def gps_tags(picture):
    return Image.open(io.BytesIO(picture)).getexif().get_ifd(ExifTags.IFD.GPSInfo)


def probe_video(film, tmp_path):
    (tmp_path / "film").write_bytes(film)
    command = ["ffmpeg", "-nostdin", "-i", "film", "-f", "md5", "-"]
    result = subprocess.run(command, capture_output=True, text=True, check=True, cwd=tmp_path)
    return "location" in result.stderr, result.stdout


@pytest.mark.parametrize("kind", PICTURES)
def test_stripping_photo_location_keeps_pixels_orientation_and_date(kind):
    picture = PICTURES[kind]()
    copy = strip_location(picture)
    assert (PLACE_NAME in picture, bool(gps_tags(picture))) == (True, True)
    assert (PLACE_NAME in copy, bool(gps_tags(copy))) == (False, False)
    before, after = (Image.open(io.BytesIO(data)) for data in (picture, copy))
    assert before.tobytes() == after.tobytes()
    assert after.getexif()[ExifTags.Base.Orientation] == 6
    if kind != "AVIF":
        assert after.getexif().get_ifd(ExifTags.IFD.Exif) == {ExifTags.Base.DateTimeOriginal: "2024:03:15 18:30:12"}


@pytest.mark.parametrize("ending", ["mp4", "mov"])
def test_stripping_video_location_keeps_frames(ending, tmp_path):
    installed("ffmpeg")
    film = video(size=(64, 48), seconds=0.4, ending=ending, position=DOUALA)
    has_position, frames = probe_video(film, tmp_path)
    assert (has_position, probe_video(strip_location(film), tmp_path)) == (True, (False, frames))
    with pytest.raises(LocationNotRemovable):  # simulate an action camera's GPS track
        strip_location(film.replace(b"vide", b"meta"))


def test_unsupported_images_are_rejected_and_other_files_are_unchanged():
    for name, data in [("a", geotagged("TIFF")), ("a.dng", b"\1raw"), ("a.jpg", b"\0"), ("a", b"GIF89aXMP DataXMP")]:
        with pytest.raises(LocationNotRemovable):
            strip_location(data, name)
    for name, data in [("a.pdf", b"%PDF"), ("a.jpg", b""), ("a.gif", encode_image(scene((8, 8)), "GIF"))]:
        assert strip_location(data, name) == data


def tiff(tags=None, **options):
    return encode_image(scene((16, 16)), "TIFF", tiffinfo=tags or {}, **options)


def scan_with_second_page(tags):
    first, second = scene((16, 16)), scene((16, 16), 1)
    second.encoderinfo = {"tiffinfo": tags}
    return encode_image(first, "TIFF", save_all=True, append_images=[second])


def photoshop(kind, data, *layer_blocks):
    resource = struct.pack(">4sH2xI", b"8BIM", kind, len(data)) + data + bytes(len(data) % 2)
    layers = bytes(8) + b"".join(
        b"8BIM" + key + len(block).to_bytes(4) + block + bytes(-len(block) % 4) for key, block in layer_blocks
    )
    sections = b"".join(len(section).to_bytes(4) + section for section in (resource, layers))
    return b"8BPS\0\1" + bytes(24) + sections + bytes(4)


def jpeg_xl(*boxes):
    return box(b"JXL ", b"\r\n\x87\n") + box(b"ftyp", b"jxl ") + b"".join(boxes) + box(b"jxlc", b"\xff\x0a")


LOCATED_XMP = b'<x:xmpmeta exif:GPSLatitude="4,3N"></x:xmpmeta>'
EMPTY_GPS = {ExifTags.IFD.GPSInfo: {0: b"\2\3\0\0"}}
MAKER_NOTE = {ExifTags.IFD.Exif: {ExifTags.Base.MakerNote: b"private data"}}
WITHOUT_LOCATION = {
    "scan.tif": tiff,
    "described.tif": lambda: tiff({270: "Contrat de location", 700: XMP}),
    "pages.tif": lambda: scan_with_second_page({270: "Page 2"}),
    "compressed.tif": lambda: tiff(compression="jpeg"),
    "big.tif": lambda: tiff(big_tiff=True),
    "no fix.nef": lambda: tiff(EMPTY_GPS | MAKER_NOTE),
    "edited.gif": lambda: b"GIF89a\0XMP DataXMP" + XMP,
    "poster.psd": lambda: photoshop(0x0424, XMP),
    "layers.psd": lambda: photoshop(0x0424, XMP, (b"Patt", b"dots!"), (b"lnkE", b"")),
    "bare.jxl": lambda: b"\xff\x0a\0\1",
    "boxed.jxl": lambda: jpeg_xl(box(b"Exif", bytes(4), tiff())),
    "types.mts": lambda: b"export const answer = 42;\n",
    "notes.txt": lambda: b"The widest river\n",
}
WITH_LOCATION = {
    "gps.tif": lambda: geotagged("TIFF"),
    "xmp.tif": lambda: tiff({700: LOCATED_XMP}),
    "iptc.tif": lambda: tiff({33723: b"\x1c\x02\x5a\0\6Douala\0"}),
    "map.tif": lambda: tiff({33922: (0.0, 0.0, 0.0, 9.7, 4.05, 0.0)}),
    "second page.tif": lambda: scan_with_second_page({700: LOCATED_XMP}),
    "gps removed.nef": lambda: tiff(MAKER_NOTE),
    "truncated.tif": lambda: tiff()[:40],
    "edited.gif": lambda: b"GIF89a\0XMP DataXMP" + LOCATED_XMP,
    "photo.psd": lambda: photoshop(0x0422, geotagged("TIFF")),
    "boxed.jxl": lambda: jpeg_xl(box(b"xml ", LOCATED_XMP)),
    "smart object.psd": lambda: photoshop(0x0424, XMP, (b"Patt", b"dots!"), (b"lnk2", geotagged("JPEG"))),
    "smart object.tif": lambda: tiff({37724: b"Adobe Photoshop Document Data Block\x008BIMlnk2" + geotagged("JPEG")}),
    "compressed.jxl": lambda: jpeg_xl(box(b"brob", b"Exif")),
}


@pytest.mark.parametrize("name", WITHOUT_LOCATION)
def test_file_known_to_have_no_location_is_served_unchanged(name):
    data = WITHOUT_LOCATION[name]()
    assert strip_location(data, name) == data


@pytest.mark.parametrize("name", WITH_LOCATION)
def test_file_that_may_have_location_that_cannot_be_removed_is_rejected(name):
    with pytest.raises(LocationNotRemovable):
        strip_location(WITH_LOCATION[name](), name)


def test_picture_with_text_header_is_not_mistaken_for_text():
    with pytest.raises(LocationNotRemovable):
        strip_location(b"SIMPLE  = T".ljust(80) + b"SITELAT = 4.05".ljust(2800), "sky.jpg")


def encode_video(tmp_path, name, *options):
    installed("ffmpeg")
    source = ["-f", "lavfi", "-i", "testsrc=size=32x32:rate=5:duration=1"]
    subprocess.run(["ffmpeg", "-nostdin", "-y", *source, *options, name], capture_output=True, check=True, cwd=tmp_path)
    return (tmp_path / name).read_bytes()


@pytest.mark.parametrize(
    ("name", "options", "tag"),
    [
        ("a.webm", [], "location=+04.05+009.70/"),
        ("live.webm", ["-live", "1"], "location=+04.05+009.70/"),
        ("a.mkv", [], "com.apple.quicktime.location.ISO6709=+04.05+009.70/"),
        ("a.avi", [], "comment=latitude 4.05"),
    ],
)
def test_uneditable_video_is_served_only_without_location(name, options, tag, tmp_path):
    film = encode_video(tmp_path, name, *options)
    assert strip_location(film, name) == film
    with pytest.raises(LocationNotRemovable):
        strip_location(encode_video(tmp_path, name, *options, "-metadata", tag), name)


def test_fragmented_video_is_stripped(tmp_path):
    film = encode_video(tmp_path, "a.mp4", "-movflags", "frag_keyframe+empty_moov", "-metadata", "location=+04+009/")
    has_position, frames = probe_video(film, tmp_path)
    assert (has_position, probe_video(strip_location(film), tmp_path)) == (True, (False, frames))


def test_sender_is_told_exactly_the_files_that_link_withholds(user, tmp_path):
    folder = user.mkdir("Scans")
    inner = user.mkdir("Old", folder)
    files = {"scan.tif": tiff(), "gps.tif": geotagged("TIFF"), "a.jpg": PHOTO, "a.xmp": XMP, "notes.txt": b"x"}
    for name, data in files.items():
        user.upload(name, data, folder=inner)
    url = user.link(folder, hide_position=True).url
    withheld = [name for name in files if not requests.get(f"{url}/Old/{name}?download=1").ok]
    preview = user.preview_sharing(folder, with_withheld=True)
    assert list(preview.withheld_names) == withheld == ["gps.tif", "a.xmp"]
    assert (preview.withheld_count, preview.has_photos, preview.is_partly_checked) == (2, True, False)
    album_id = user.album("Scans", inner).album_id
    assert list(user.preview_sharing(album_id=album_id, with_withheld=True).withheld_names) == withheld
    shell = ShellUser(user.cluster, tmp_path)
    shell.use_session(user)
    assert "gps.tif, a.xmp" in shell.run_in_process("link", "/Scans", "--hide-position")


@settings(max_examples=300)
@given(
    st.sampled_from([make() for make in PICTURES.values()] + [tiff(EMPTY_GPS), photoshop(0x0422, tiff())]), st.data()
)
def test_corrupt_image_is_stripped_or_rejected(picture, draw):
    damaged = bytearray(picture[: draw.draw(st.integers(16, len(picture)))])
    for offset, value in draw.draw(
        st.lists(st.tuples(st.integers(0, min(600, len(damaged) - 1)), st.integers(0, 255)))
    ):
        damaged[offset] = value
    with suppress(LocationNotRemovable):
        assert len(strip_location(bytes(damaged))) <= len(damaged)


def box(kind, *contents):
    return struct.pack(">I4s", 8 + sum(map(len, contents)), kind) + b"".join(contents)


def heif_items(extent_count):
    """Return a HEIF meta box describing one image that is split into `extent_count` extents."""
    places = b"\1\0\0\0\x11\x11" + struct.pack(">HHHHBH", 1, 1, 0, 0, 0, extent_count) + bytes(3 * extent_count)
    return box(b"meta", bytes(4), box(b"hdlr", bytes(8), b"pict"), box(b"iinf"), box(b"iloc", places))


def test_heif_with_oversized_or_duplicate_tables_is_rejected():
    head = box(b"ftyp", b"heic", bytes(4))
    assert strip_location(head + heif_items(2000)) == head + heif_items(2000)
    for tables in (heif_items(60_000), heif_items(1) * 2):
        with pytest.raises(LocationNotRemovable):
            strip_location(head + tables)


def test_note_about_withheld_photo_never_takes_a_real_files_name(anna):
    folder = anna.mkdir("trip")
    ids = [
        anna.upload(name, data, folder=folder).file_id
        for name, data in {"raw.tif": geotagged("TIFF"), "raw.tif.txt": b"caption"}.items()
    ]
    for prefix, link in {"trip/": anna.link(folder), "": anna.link_several(*ids)}.items():
        anna.change_link(link.link_id, hide_position=True)
        archive = zipfile.ZipFile(io.BytesIO(requests.get(f"{link.url}?download=1").content))
        assert archive.read(f"{prefix}raw.tif.txt") == b"caption"
        assert b"wasn't included" in archive.read(f"{prefix}raw.tif (2).txt")


def test_every_download_method_returns_same_stripped_copy(user):
    folder, picture = user.mkdir("trip"), PICTURES["JPEG"]()
    # The video's location data spans a chunk boundary.
    frames = content(CHUNK - 35)
    film = (
        b"\0\0\0\x10ftypisom\0\0\0\0"
        + struct.pack(">I4s", len(frames) + 8, b"mdat")
        + frames
        + b"\0\0\0\x0fudta"
        + PLACE_NAME
    )
    files = {"a.jpg": picture + film[-15:], "disguised.txt": picture, "film.mp4": film, "raw.tif": geotagged("TIFF")}
    for name, data in {**files, "notes.txt": PLACE_NAME}.items():
        user.upload(name, data, folder=folder)
    link = user.link(folder)
    whole = requests.get(f"{link.url}/a.jpg?download=1")
    assert whole.content == files["a.jpg"]
    user.change_link(link.link_id, hide_position=True)

    archive = zipfile.ZipFile(io.BytesIO(requests.get(f"{link.url}?download=1").content))
    copies = {name.removeprefix("trip/"): archive.read(name) for name in archive.namelist()[1:]}
    assert (copies.pop("notes.txt"), b"wasn't included" in copies.pop("raw.tif.txt")) == (PLACE_NAME, True)
    assert copies == {
        "a.jpg": strip_location(picture),
        "disguised.txt": strip_location(picture),
        "film.mp4": film[:-11] + b"free" + bytes(7),
    }
    for name, copy in copies.items():
        url, offset = f"{link.url}/{name}", files[name].find(PLACE_NAME) + 2
        assert requests.get(f"{url}?download=1").content == requests.get(f"{url}?view=1").content == copy
        assert requests.get(f"{url}?view=1", headers={"Range": f"bytes={offset}-"}).content == copy[offset:]
        assert PLACE_NAME not in requests.get(url).content
    resumed = requests.get(
        f"{link.url}/a.jpg?download=1", headers={"Range": "bytes=99-", "If-Range": whole.headers["ETag"]}
    )
    assert resumed.content == copies["a.jpg"]
    for action in ("download", "view"):
        assert requests.get(f"{link.url}/raw.tif?{action}=1").status_code == 403
    assert "be downloaded because its location data" in requests.get(f"{link.url}/raw.tif").text


def test_download_limit_uses_size_of_stripped_copy(user):
    link = user.link(user.upload("motion.jpg", PHOTO + bytes(20 * len(PHOTO))).file_id)
    user.change_link(link.link_id, hide_position=True, max_downloads=1)
    with requests.Session() as browser:
        browser.get(link.url)
        assert [browser.get(f"{link.url}?download=1").status_code for _ in range(3)] == [200, 200, 410]


@pytest.mark.parametrize(
    "text",
    [
        b'\xef\xbb\xbf{"title": "a.jpg", "photoTakenTime": {}}',
        b'{"title": "Kribi", "enrichments": [{"latitudeE7": 29400000}]}',
        b'[{"EXIF:GPSLatitude": 4.05}]',
        b'<?xml version="1.0"?><NonRealTimeMeta><Group name="ExifGPS">',
        b"1\r\n00:00:00,000 --> 00:00:00,033\r\n[latitude: 4.05]",
        b"TakenAt: 2019-05-01\nLat: 4.05",
        XMP,
    ],
)
def test_sidecar_file_is_rejected_regardless_of_name(text):
    with pytest.raises(LocationNotRemovable):
        strip_location(text)


@pytest.mark.parametrize("is_album", [False, True])
def test_link_hiding_location_omits_sidecars_from_listing_download_and_zip(user, is_album):
    google = b'{"photoTakenTime": {"timestamp": "1500000000"}, "people": [{"name": "%s"}]}' % PLACE_NAME
    sidecars = {"a.jpg.json": google, "a.jpg.supplemental-me(1).json": google, "a.jpg.su.json": google, "a.XMP": XMP}
    files = {**sidecars, "renamed.txt": google, "a.jpg": PHOTO, "package.json": b"{}"}
    folder = user.mkdir("trip")
    file_ids = [user.upload(name, data, folder=folder).file_id for name, data in files.items()]
    request = pb.CreateLinkRequest(session_token=user.token, options=pb.LinkOptions(hide_position=True))
    if is_album:
        request.album_id = user.album("trip", *file_ids).album_id
    else:
        request.file_id = folder
    link = user.cluster.sharing.CreateLink(request).link

    page = requests.get(link.url).text
    archive = requests.get(f"{link.url}?download=1").content
    assert [name for name in sidecars if name in page or name.encode() in archive] == []
    assert ("package.json" in page, b"package.json" in archive, PLACE_NAME in archive) == (True, True, False)
    for step in range(1, len(files) + 1) if is_album else files:
        for query in ("", "?view=1", "?download=1"):
            assert PLACE_NAME not in requests.get(f"{link.url}/{step}{query}").content

    user.change_link(link.link_id, hide_position=False)
    assert requests.get(f"{link.url}?download=1").content.count(PLACE_NAME) == len(sidecars) + 1


def test_folder_preview_card_skips_hidden_photos(user):
    folder = user.mkdir("trip")
    hidden_id, _ = (user.upload(name, PHOTO, folder=folder).file_id for name in ("a.jpg", "b.jpg"))
    user.cluster.files.SetHidden(pb.SetHiddenRequest(session_token=user.token, file_ids=[hidden_id], is_hidden=True))
    (card,) = [line for line in requests.get(user.link(folder).url).text.splitlines() if "og:image" in line]
    assert "/b.jpg?" in card
