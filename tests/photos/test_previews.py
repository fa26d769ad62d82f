"""Test thumbnails and previews of real files through a real gateway: their content, their cost and invalid input."""

from __future__ import annotations

import io
import struct
import zlib
from pathlib import Path

import pytest
from PIL import ExifTags, Image, ImageStat

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support import media_files
from support.clients.cookie_client import Browser
from support.clients.file_transfers import content, someone
from support.installed import installed
from support.media_files import encoded, heic, is_upright, jpeg, scene, video


def pictures(user, file_id):
    answers = [Browser(user).get(f"/{size}/{file_id}") for size in ("thumbnails", "previews")]
    assert [(one.status_code, one.headers["Content-Type"]) for one in answers] == [(200, "image/jpeg")] * 2
    return [one.content for one in answers]


def media(user, file_id, folder=""):
    return next(file.media for file in user.ls(folder).files if file.file_id == file_id)


def size_of(picture):
    with Image.open(io.BytesIO(picture)) as image:
        return image.size


def test_a_camera_photo_gets_small_upright_sealed_previews_unasked_and_for_no_quota(anna):
    photo = jpeg(size=(3000, 4000), grain=media_files.CAMERA_GRAIN, orientation=6, position=media_files.DOUALA)
    assert len(photo) > 2_500_000
    file_id, cluster = anna.upload("IMG_0001.jpg", photo).file_id, anna.cluster
    cluster.wait(lambda: media(anna, file_id).state == "ready")
    expected = pb.MediaInfo(kind="picture", state="ready", taken_at="2024-03-15T18:30:12", width=3000, height=4000)
    assert media(anna, file_id) == expected
    thumbnail, preview = pictures(anna, file_id)
    assert (size_of(thumbnail), size_of(preview)) == ((256, 256), (750, 1000))
    assert len(thumbnail) <= 9_000
    assert len(preview) <= 150_000
    for picture in (thumbnail, preview):
        assert is_upright(picture)
        assert b"Exif" not in picture
        assert b"TECNO" not in picture
    stored = [cluster.chunk_files("node1")[chunk_id].read_bytes() for chunk_id in cluster.chunks_of(file_id)]
    assert len(stored) == 3
    header = b"\xff\xe0\0\x10JFIF\0"  # four bytes alone would occur by chance in megabytes of ciphertext
    assert all(header in picture for picture in (photo, thumbnail, preview))
    assert not any(header in chunk for chunk in stored)
    assert cluster.used_bytes(anna.email) == (len(photo), 0)
    assert anna.download(file_id) == photo
    assert next(anna.pieces(file_id)).file_info.total_chunks == 1
    assert "_imaging" not in Path(f"/proc/{cluster.gateway.pid}/maps").read_text(encoding="utf-8")


@pytest.mark.parametrize("orientation", range(1, 9))
def test_every_orientation_comes_out_upright(zoe, orientation):
    file_id = zoe.upload(f"{orientation}.jpg", jpeg(orientation=orientation)).file_id
    assert all(map(is_upright, pictures(zoe, file_id)))
    assert (media(zoe, file_id).width, media(zoe, file_id).height) == (640, 480)


@pytest.mark.parametrize("kind", ["PNG", "WEBP", "GIF", "BMP", "TIFF", "AVIF"])
def test_a_picture_is_read_by_its_bytes_whatever_its_name_says(zoe, kind):
    assert all(map(is_upright, pictures(zoe, zoe.upload(f"{kind}.jpg", encoded(scene(), kind)).file_id)))


@pytest.mark.parametrize(
    ("picture", "kind", "grey"),
    [
        (Image.new("RGBA", (90, 9), (0, 0, 0, 0)), "PNG", 255),
        (Image.new("I;16", (1, 1), 128 << 8), "PNG", 128),
        (Image.new("CMYK", (20_000, 2), (0, 0, 0, 127)), "JPEG", 128),
    ],
    ids=["transparent", "16 bits", "CMYK strip"],
)
def test_unusual_pictures_keep_their_colour(zoe, picture, kind, grey):
    for made in pictures(zoe, zoe.upload("unusual.png", encoded(picture, kind)).file_id):
        assert abs(Image.open(io.BytesIO(made)).convert("L").getpixel((0, 0)) - grey) < 4


def test_no_comment_or_other_metadata_reaches_a_preview(zoe):
    photo = encoded(scene((200, 200)), "JPEG", comment="at Bonanjo", xmp=b"<exif:GPSLatitude>Bonanjo")
    assert not any(b"Bonanjo" in picture for picture in pictures(zoe, zoe.upload("told.jpg", photo).file_id))


def test_a_pdf_shows_its_first_page(zoe):
    pages = encoded(scene((600, 600)), "PDF", save_all=True, append_images=[Image.new("RGB", (600, 600))])
    file_id = zoe.upload("letter.pdf", pages).file_id
    assert all(map(is_upright, pictures(zoe, file_id)))
    assert media(zoe, file_id).kind == "pdf"


@pytest.mark.parametrize(("ending", "is_turned"), [("mp4", True), ("webm", False)])
def test_a_video_shows_a_frame_and_has_its_length_and_date(zoe, ending, is_turned):
    installed("ffmpeg")
    file_id = zoe.upload(f"film.{ending}", video(size=(240, 320), ending=ending, is_turned=is_turned)).file_id
    assert all(map(is_upright, pictures(zoe, file_id)))
    assert media(zoe, file_id) == pb.MediaInfo(
        kind="video", state="ready", taken_at="2024-03-15T18:30:12", width=240, height=320, duration_ms=2000
    )


def test_only_both_ends_of_a_long_video_are_read(user):
    installed("ffmpeg")
    film = video()
    index = film.rindex(b"moov") - 4
    padding = struct.pack(">I4s", 30 << 20, b"free") + bytes((30 << 20) - 8)
    cluster = user.cluster
    file_id = user.upload("long.bin", film[:index] + padding + film[index:]).file_id
    middle = cluster.chunks_of(file_id)[3]
    cluster.change(f"UPDATE extent SET position = 99 WHERE chunk_id = '{middle}'")  # makes any read of this chunk fail
    user.move(file_id, name="long.mp4")
    try:
        assert all(map(is_upright, pictures(user, file_id)))
    finally:
        cluster.change(f"UPDATE extent SET position = 3 WHERE chunk_id = '{middle}'")


@pytest.mark.parametrize("orientation", [1, 6])
def test_a_heic_photo_is_upright_and_dated(zoe, orientation):
    file_id = zoe.upload("IMG_0002.HEIC", heic(orientation=orientation)).file_id
    assert all(map(is_upright, pictures(zoe, file_id)))
    assert (media(zoe, file_id).taken_at, media(zoe, file_id).width) == ("2024-03-15T18:30:12", 640)


def test_a_heic_of_200_megapixels_shows_the_thumbnail_that_it_carries(zoe):
    photo = heic(thumbnails=[320])
    huge = photo.replace(b"ispe" + struct.pack(">III", 0, 640, 480), b"ispe" + struct.pack(">III", 0, 16320, 12240))
    file_id = zoe.upload("huge.heic", huge).file_id
    assert all(map(is_upright, pictures(zoe, file_id)))
    assert (size_of(pictures(zoe, file_id)[1]), media(zoe, file_id).width) == ((320, 240), 16320)


def test_a_raw_photo_shows_the_largest_jpeg_that_it_carries(zoe):
    tags = {ExifTags.Base.SubIFDs: 8, ExifTags.Base.Orientation: 6, ExifTags.Base.DateTime: "2019:02:14 10:00:00"}
    carried = [encoded(scene(size).transpose(media_files.STORED_AS[6]), "JPEG") for size in ((160, 120), (640, 480))]
    file_id = zoe.upload(
        "a.DNG", encoded(Image.new("RGB", (16, 12)), "TIFF", tiffinfo=tags) + b"".join(carried)
    ).file_id
    preview = pictures(zoe, file_id)[1]
    assert (size_of(preview), is_upright(preview)) == ((640, 480), True)
    assert media(zoe, file_id).taken_at == "2019-02-14T10:00:00"


@pytest.mark.parametrize("ending", ["MTS", "3g2"])
def test_videos_of_camcorders_and_old_phones_show_a_frame(zoe, ending):
    installed("ffmpeg")
    assert all(map(is_upright, pictures(zoe, zoe.upload(f"00001.{ending}", video(ending=ending)).file_id)))


@pytest.mark.parametrize("transfer", ["arib-std-b67", "smpte2084"])
def test_the_preview_of_an_hdr_video_is_as_colourful_as_its_scene(zoe, transfer):
    def saturation(picture):
        return ImageStat.Stat(picture.convert("HSV")).mean[1]

    installed("ffmpeg")
    preview = pictures(zoe, zoe.upload("hdr.mov", video(transfer=transfer)).file_id)[1]
    assert saturation(Image.open(io.BytesIO(preview))) == pytest.approx(saturation(scene((320, 240))), rel=0.2)


def png_of(side):
    def block(kind, data):
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    header = block(b"IHDR", struct.pack(">IIBBBBB", side, side, 1, 0, 0, 0, 0))
    return b"\x89PNG\r\n\x1a\n" + header + block(b"IDAT", zlib.compress(bytes(1 << 20))) + block(b"IEND", b"")


@pytest.mark.parametrize(
    ("name", "data"),
    [
        ("noise.jpg", content(5000)),
        ("cut.jpg", jpeg()[:150]),
        ("billion.png", png_of(32_000)),
        ("hundred million.png", png_of(10_000)),
        ("drawing.png", b"<svg xmlns='http://www.w3.org/2000/svg'/>"),
        ("program.jpg", b"%!PS-Adobe-3.0 EPSF-3.0\n%%BoundingBox: 0 0 9 9\n"),
        ("torn.pdf", b"%PDF-1.7\n" + content(500)),
        ("torn.mp4", b"\0\0\0\x18ftypmp42" + content(500)),
        ("torn.heic", b"\0\0\0\x18ftypheic" + content(500)),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_file_that_cannot_be_decoded_is_kept_and_has_no_preview(zoe, name, data):
    installed("ffmpeg")
    file_id = zoe.upload(name, data).file_id
    assert Browser(zoe).get(f"/previews/{file_id}").status_code == 404
    assert media(zoe, file_id).state == "failed"
    assert len(zoe.cluster.chunks_of(file_id)) == 1
    assert zoe.download(file_id) == data


def test_a_playlist_named_like_a_video_is_not_followed(zoe, tmp_path):
    installed("ffmpeg")
    (tmp_path / "other.mp4").write_bytes(video())
    playlist = f"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\n{tmp_path}/other.mp4\n#EXT-X-ENDLIST\n"
    assert Browser(zoe).get(f"/previews/{zoe.upload('list.mp4', playlist.encode()).file_id}").status_code == 404


@pytest.mark.parametrize(
    ("taken", "name", "expected"),
    [
        ("0000:00:00 00:00:00", "IMG-20230704-WA0007.jpg", "2023-07-04T12:00:00"),
        ("2099:01:01 00:00:00", "IMG_20220102_030405.jpg", "2022-01-02T03:04:05"),
        (None, "scan.jpg", "2020-09-13T13:26:40"),
    ],
)
def test_a_photo_without_a_usable_date_has_its_best_one_from_the_commit_on(zoe, taken, name, expected):
    file_id = zoe.upload(name, jpeg(taken)).file_id
    changed = pb.FileAttributes(modified_ns=1_600_000_000 * 10**9)
    zoe.cluster.files.SetAttributes(
        pb.SetAttributesRequest(session_token=zoe.token, file_id=file_id, attributes=changed)
    )
    assert media(zoe, file_id).taken_at == expected
    pictures(zoe, file_id)
    assert media(zoe, file_id).taken_at == expected


def test_previews_are_no_storage_for_free(zoe):
    tile = Image.frombytes("1", (64, 64), content(512))
    pattern = Image.new("1", (1408, 1024))
    for place in range(22 * 16):
        pattern.paste(tile, (place % 22 * 64, place // 22 * 64))
    small = encoded(pattern, "PNG", optimize=True)
    assert len(small) < 4096
    assert sum(map(len, pictures(zoe, zoe.upload("pattern.png", small).file_id))) <= 4096


def test_previews_are_as_private_as_their_file_and_the_owner_sees_them_in_the_trash(user):
    reader, stranger = someone(user.cluster), someone(user.cluster)
    file_id = user.upload("a.jpg", jpeg()).file_id
    user.share(file_id, reader.email)

    def statuses():
        return [Browser(who).get(f"/previews/{file_id}?version=1").status_code for who in (stranger, reader, user)]

    assert statuses() == [404, 200, 200]
    user.delete(file_id)
    assert statuses() == [404, 404, 200]
    user.delete(file_id, permanent=True)
    assert statuses() == [404, 404, 404]


def test_copies_share_the_previews_also_in_another_drive(anna):
    friend, folder = someone(anna.cluster), anna.mkdir("trip")
    file_id = anna.upload("a.jpg", jpeg(), folder=folder).file_id
    made = pictures(anna, file_id)
    anna.share(folder, friend.email)
    for entry_id in (file_id, folder):
        anna.cluster.files.CopyFile(pb.CopyFileRequest(session_token=friend.token, file_id=entry_id))
    for path in ("/a.jpg", "/trip/a.jpg"):
        copy = friend.resolve(path).file
        assert copy.media == media(anna, file_id, folder)
        assert anna.cluster.chunks_of(copy.file_id) == anna.cluster.chunks_of(file_id)
        assert pictures(friend, copy.file_id) == made
    owners = "SELECT 1 FROM media JOIN version USING (version_id) JOIN entry USING (entry_id)"
    assert not anna.cluster.rows(f"{owners} WHERE media.account_id <> entry.account_id")


def test_each_version_has_its_own_previews(user):
    file_id = user.upload("a.jpg", jpeg(size=(64, 48))).file_id
    user.upload("a.jpg", jpeg(size=(48, 64)))
    found = [Browser(user).get(f"/previews/{file_id}?version={number}").content for number in (0, 1, 2)]
    assert list(map(size_of, found)) == [(48, 64), (64, 48), (48, 64)]
