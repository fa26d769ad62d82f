"""Test how a real gateway dates photos: from their tags, Google's sidecar files and the owner's corrections."""

from __future__ import annotations

import json
import struct

import grpc
import pytest
from PIL import ExifTags, Image

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import new_user
from support.clusters.settings import IDLE
from support.files.media_files import empty_video, encode_image, heic, jpeg, live_video, mp4_box, scene
from support.processes.program import free_port

VALENTINE_S = 1_550_136_600  # 2019-02-14 at 9:30 UTC, which is 10:30 in Douala
VALENTINE = "2019-02-14T10:30:00"
SMALL = scene((64, 48))


def call(user, name, **fields):
    return getattr(user.cluster.files, name)(getattr(pb, f"{name}Request")(session_token=user.token, **fields))


def upload_and_read(user, name, content, **options):
    """Upload a file, and wait until the gateway has read it."""
    file_id = user.upload(name, content, **options).file_id
    CookieClient(user).get(f"/thumbnails/{file_id}")
    return file_id


def timeline(user):
    return {photo.file.filename: photo.file.media.taken_at for photo in call(user, "ListPhotos").found}


def sidecar_read_states(user):
    """Return a mapping from each of the user's sidecar file names to whether it has been read.

    Other users' sidecar files may never be read, because jobs that a test leaves on a shared cluster are deleted.
    """
    query = f"SELECT name, is_read FROM side_file JOIN entry USING (version_id) WHERE account_id = '{user.user_id}'"
    return dict(user.cluster.rows(query))


def exif(directory, values):
    tags = Image.Exif()
    tags.get_ifd(directory).update(values)
    return tags.tobytes()


def xmp(text):
    return f"<x:xmpmeta><rdf:RDF><rdf:Description {text}</rdf:Description></rdf:RDF></x:xmpmeta>".encode()


def with_iptc(photo):
    records = b"\x1c\x02\x37\0\x0820190214\x1c\x02\x3c\0\x0b103000+0100"
    segment = b"Photoshop 3.0\x008BIM\x04\x04\0\0" + struct.pack(">I", len(records)) + records
    return photo[:2] + b"\xff\xed" + struct.pack(">H", len(segment) + 2) + segment + photo[2:]


GPS = exif(ExifTags.IFD.GPSInfo, {29: "2019:02:14", 7: (9.0, 30.0, 0.0)})
CAMERA = exif(ExifTags.IFD.Exif, {ExifTags.Base.DateTimeOriginal: "2019:02:14 10:30:00"})
DATED_FILES = {
    "bare.mp4": lambda: empty_video(VALENTINE_S),
    "abroad.mov": lambda: live_video("2019-02-14T10:30:00-0500"),
    "bare.mkv": lambda: b"\x1aE\xdf\xa3\x80\x44\x61\x88" + struct.pack(">q", (VALENTINE_S - 978_307_200) * 10**9),
    "bare.avi": lambda: b"RIFF\0\1\0\0AVI IDIT\x1a\0\0\0Thu Feb 14 10:30:00 2019\n\0",
    "bare.MTS": lambda: b"\0\0\0\0G\x10\x11\x10MDPM\x09\x18\x02\x20\x19\x02\x19\x14\x10\x30\x00\x70",
    "torn.HIF": lambda: heic("2019:02:14 10:30:00").replace(b"hvcC", b"none"),
    "a.jxl": lambda: mp4_box(b"JXL ", b"\r\n\x87\n") + mp4_box(b"Exif", bytes(4), CAMERA[6:]),
    "xmp.jpg": lambda: encode_image(SMALL, "JPEG", xmp=xmp('photoshop:DateCreated="2019-02-14T10:30+01:00">')),
    "xmp.webp": lambda: encode_image(SMALL, "WEBP", xmp=xmp("><xmp:CreateDate>2019-02-14T09:30:00Z</xmp:CreateDate>")),
    "iptc.jpg": lambda: with_iptc(jpeg(None)),
    "gps.jpg": lambda: encode_image(SMALL, "JPEG", exif=GPS),
    "camera.png": lambda: encode_image(SMALL, "PNG", exif=CAMERA),
    "camera.avif": lambda: encode_image(SMALL, "AVIF", exif=CAMERA),
    "edited.jpg": lambda: encode_image(SMALL, "JPEG", exif=CAMERA, xmp=xmp('xmp:CreateDate="2022-01-01T00:00:00">')),
}


@pytest.mark.parametrize("name", DATED_FILES)
def test_file_is_dated_by_its_tags_even_if_it_cannot_be_decoded(zoe, name):
    upload_and_read(zoe, name, DATED_FILES[name]())
    assert timeline(zoe)[name] == VALENTINE


def test_video_near_midnight_is_dated_in_owners_time_zone(anna):
    upload_and_read(anna, "in Douala.mp4", empty_video(1_704_065_400))
    anna.cluster.change(f"UPDATE account SET time_zone = 'America/Toronto' WHERE email = '{anna.email}'")
    upload_and_read(anna, "in Toronto.mp4", empty_video(1_704_065_400))
    assert timeline(anna) == {"in Douala.mp4": "2024-01-01T00:30:00", "in Toronto.mp4": "2023-12-31T18:30:00"}


@pytest.mark.parametrize("is_side_first", [True, False])
def test_takeout_sidecar_dates_photo_in_either_upload_order(anna, is_side_first):
    long = "Screenshot_of_a_conversation_with_my_grandmother.png"
    photos = {"a.jpg": jpeg(None), "a(1).jpg": jpeg(), long: jpeg(None), "b.jpg": jpeg("2019:02:14 04:30:00")}
    sidecars = "a.jpg.supplemental-metadata", "a.jpg.supplemental-metadata(1)", long[:46], "b.jpg", "c"
    photos |= {"c.jpg": jpeg(None), "c-effects.jpg": jpeg(None)}

    def send_sides():
        anna.upload("package.json", b"{}")
        anna.upload("broken.jpg.json", b'{"photoTakenTime": [')
        for days, name in zip((0, 1, 2, 0, 3), sidecars, strict=True):
            sidecar = {"description": "x" * 100_000, "photoTakenTime": {"timestamp": str(VALENTINE_S + days * 86_400)}}
            anna.upload(f"{name}.json", json.dumps(sidecar).encode())
        anna.cluster.wait(lambda: all(sidecar_read_states(anna).values()))

    if is_side_first:
        send_sides()
    for name, photo in photos.items():
        upload_and_read(anna, name, photo)
    if not is_side_first:
        send_sides()
    # "c.json" is only recognised as a sidecar file once its photo exists, so it may be read after the photo.
    anna.cluster.wait(lambda: all(sidecar_read_states(anna).values()))
    assert "package.json" not in sidecar_read_states(anna)
    assert timeline(anna) == {
        "c.jpg": "2019-02-17T10:30:00",
        "c-effects.jpg": "2019-02-17T10:30:00",
        "a.jpg": VALENTINE,
        "a(1).jpg": "2019-02-15T10:30:00",  # the user corrected this date at Google
        long: "2019-02-16T10:30:00",
        "b.jpg": "2019-02-14T04:30:00",  # the same instant in another time zone
    }


def test_date_correction_moves_photo_keeps_file_unchanged_and_can_be_undone(anna):
    file_id = upload_and_read(anna, "a.jpg", jpeg())
    before = call(anna, "ListPhotoMonths")
    call(anna, "SetPhotoDate", file_id=file_id, taken_at="1962-05-20T08:00:00Z")
    after = call(anna, "ListPhotoMonths")
    assert ([month.month for month in after.months], after.stamp != before.stamp) == (["1962-05"], True)
    assert (anna.download(file_id), anna.ls().files[0].version) == (jpeg(), 1)
    call(anna, "SetPhotoDate", file_id=file_id)
    anna.cluster.wait(lambda: timeline(anna) == {"a.jpg": "2024-03-15T18:30:12"})


@pytest.mark.parametrize("taken_at", ["yesterday", "0019-02-14T00:00:00Z", "2999-01-01T00:00:00Z"])
def test_invalid_photo_date_is_rejected(zoe, taken_at):
    with pytest.raises(grpc.RpcError) as refused:
        call(zoe, "SetPhotoDate", file_id=upload_and_read(zoe, "kept.jpg", jpeg()), taken_at=taken_at)
    assert (refused.value.code(), timeline(zoe)["kept.jpg"]) == (
        grpc.StatusCode.INVALID_ARGUMENT,
        "2024-03-15T18:30:12",
    )


def test_live_photo_is_one_item_until_still_image_is_deleted(anna):
    def items():
        photos = call(anna, "ListPhotos", join_live_photos=True).found
        assert sum(one.count for one in call(anna, "ListPhotoMonths", join_live_photos=True).months) == len(photos)
        return {one.file.filename: [video.filename for video in one.motions] for one in photos}

    still_id = upload_and_read(anna, "IMG_1.HEIC", heic())
    upload_and_read(anna, "IMG_1.MOV", live_video())
    others = {"2.jpg": jpeg(), "2.mp4": empty_video(1_710_523_812), "3.jpg": jpeg(), "3.mov": live_video(VALENTINE)}
    for name, content in others.items():
        upload_and_read(anna, name, content)
    alone = {name: [] for name in others}
    assert items() == {"IMG_1.HEIC": ["IMG_1.MOV"], **alone}
    assert len(timeline(anna)) == 6, "programs that do not ask for it get every file"
    call(anna, "SetPhotoDate", file_id=still_id, taken_at="2001-01-01T00:00:00Z")
    assert items() == {"IMG_1.HEIC": ["IMG_1.MOV"], **alone}
    anna.delete(still_id)
    assert items() == {"IMG_1.MOV": [], **alone}


@pytest.mark.parametrize("taken", ["2024:03:15 09:00:00", "2024:03:15 18:30:12"], ids=["another_phones", "a_copy"])
def test_live_photo_video_is_not_paired_with_jpeg_of_same_name_and_day(anna, taken):
    for name, content in {"IMG_1.heic": heic(), "IMG_1.MOV": live_video(), "IMG_1.JPG": jpeg(taken)}.items():
        upload_and_read(anna, name, content)
    photos = call(anna, "ListPhotos", join_live_photos=True).found
    assert {photo.file.filename: len(photo.motions) for photo in photos} == {"IMG_1.heic": 1, "IMG_1.JPG": 0}


@pytest.mark.parametrize(("taken", "seconds"), [("09:00:00", 3), ("18:30:12", 60)], ids=["earlier", "long"])
def test_unrelated_video_with_same_name_stays_separate_item(anna, taken, seconds):
    upload_and_read(anna, "IMG_1.JPG", jpeg())
    upload_and_read(anna, "IMG_1.MOV", live_video(f"2024-03-15T{taken}+0100", empty_video(0, seconds=seconds)))
    assert [len(photo.motions) for photo in call(anna, "ListPhotos", join_live_photos=True).found] == [0, 0]


def test_retry_previews_command_reprocesses_failed_files(make_cluster):
    cluster = make_cluster(nodes=1, web_port=free_port(), **IDLE)  # the command retries every account's files
    user = new_user(cluster)
    file_id = upload_and_read(user, "a.jpg", b"no picture")
    cluster.change(
        f"UPDATE media SET taken_at = 0 WHERE version_id IN (SELECT version_id FROM entry WHERE entry_id = '{file_id}')"
    )
    assert "queued to retry" in admin(cluster, "retry-previews")
    cluster.wait(lambda: not timeline(user)["a.jpg"].startswith("1970"))
