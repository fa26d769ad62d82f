"""Test thumbnails and previews of real files through a real gateway: their content, their cost and invalid input."""

from __future__ import annotations

import io
import struct
import zlib
from pathlib import Path

import pytest
from PIL import ExifTags, Image, ImageStat

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import content, new_user
from support.clients.grpc_user import small_file
from support.files import media_files
from support.files.media_files import encode_image, heic, is_upright, jpeg, scene, video
from support.processes.installed_programs import installed

pytestmark = pytest.mark.slow


def get_previews(user, file_id):
    responses = [CookieClient(user).get(f"/{size}/{file_id}") for size in ("thumbnails", "previews")]
    assert [(response.status_code, response.headers["Content-Type"]) for response in responses] == [
        (200, "image/jpeg")
    ] * 2
    return [response.content for response in responses]


def get_media(user, file_id, folder=""):
    return next(file.media for file in user.ls(folder).files if file.file_id == file_id)


def image_size(picture):
    with Image.open(io.BytesIO(picture)) as image:
        return image.size


@pytest.mark.sample
def test_camera_photo_gets_small_upright_encrypted_previews_without_using_quota(anna):
    photo = jpeg(size=(3000, 4000), grain=media_files.CAMERA_GRAIN, orientation=6, position=media_files.DOUALA)
    assert len(photo) > 2_500_000
    file_id, cluster = anna.upload("IMG_0001.jpg", photo).file_id, anna.cluster
    cluster.wait(lambda: get_media(anna, file_id).state == "ready")
    expected = pb.MediaInfo(kind="picture", state="ready", taken_at="2024-03-15T18:30:12", width=3000, height=4000)
    assert get_media(anna, file_id) == expected
    thumbnail, preview = get_previews(anna, file_id)
    assert (image_size(thumbnail), image_size(preview)) == ((256, 256), (750, 1000))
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
def test_previews_are_upright_for_every_orientation(zoe, orientation):
    file_id = zoe.upload(f"{orientation}.jpg", jpeg(orientation=orientation)).file_id
    assert all(map(is_upright, get_previews(zoe, file_id)))
    assert (get_media(zoe, file_id).width, get_media(zoe, file_id).height) == (640, 480)


@pytest.mark.parametrize("kind", ["PNG", "WEBP", "GIF", "BMP", "TIFF", "AVIF"])
def test_image_format_is_detected_from_content_not_name(zoe, kind):
    assert all(map(is_upright, get_previews(zoe, zoe.upload(f"{kind}.jpg", encode_image(scene(), kind)).file_id)))


@pytest.mark.parametrize(
    ("picture", "kind", "grey"),
    [
        (Image.new("RGBA", (90, 9), (0, 0, 0, 0)), "PNG", 255),
        (Image.new("I;16", (1, 1), 128 << 8), "PNG", 128),
        (Image.new("CMYK", (20_000, 2), (0, 0, 0, 127)), "JPEG", 128),
    ],
    ids=["transparent", "16 bits", "CMYK strip"],
)
def test_previews_of_unusual_images_keep_their_colour(zoe, picture, kind, grey):
    for generated in get_previews(zoe, zoe.upload("unusual.png", encode_image(picture, kind)).file_id):
        assert abs(Image.open(io.BytesIO(generated)).convert("L").getpixel((0, 0)) - grey) < 4


def test_previews_contain_no_comments_or_other_metadata(zoe):
    photo = encode_image(scene((200, 200)), "JPEG", comment="at Bonanjo", xmp=b"<exif:GPSLatitude>Bonanjo")
    assert not any(b"Bonanjo" in picture for picture in get_previews(zoe, zoe.upload("told.jpg", photo).file_id))


def test_pdf_preview_shows_first_page(zoe):
    pages = encode_image(scene((600, 600)), "PDF", save_all=True, append_images=[Image.new("RGB", (600, 600))])
    file_id = zoe.upload("letter.pdf", pages).file_id
    assert all(map(is_upright, get_previews(zoe, file_id)))
    assert get_media(zoe, file_id).kind == "pdf"


@pytest.mark.parametrize(("ending", "is_turned"), [("mp4", True), ("webm", False)])
def test_video_gets_preview_frame_duration_and_date(zoe, ending, is_turned):
    installed("ffmpeg")
    file_id = zoe.upload(f"film.{ending}", video(size=(240, 320), ending=ending, is_turned=is_turned)).file_id
    assert all(map(is_upright, get_previews(zoe, file_id)))
    assert get_media(zoe, file_id) == pb.MediaInfo(
        kind="video", state="ready", taken_at="2024-03-15T18:30:12", width=240, height=320, duration_ms=2000
    )


def test_preview_of_long_video_reads_only_start_and_end(user):
    installed("ffmpeg")
    video_data = video()
    index = video_data.rindex(b"moov") - 4
    padding = struct.pack(">I4s", 30 << 20, b"free") + bytes((30 << 20) - 8)
    cluster = user.cluster
    file_id = user.upload("long.bin", video_data[:index] + padding + video_data[index:]).file_id
    middle = cluster.chunks_of(file_id)[3]
    cluster.change(f"UPDATE extent SET position = 99 WHERE chunk_id = '{middle}'")  # makes any read of this chunk fail
    user.move(file_id, name="long.mp4")
    try:
        assert all(map(is_upright, get_previews(user, file_id)))
    finally:
        cluster.change(f"UPDATE extent SET position = 3 WHERE chunk_id = '{middle}'")


@pytest.mark.parametrize("orientation", [1, 6])
def test_heic_photo_gets_upright_preview_and_date(zoe, orientation):
    file_id = zoe.upload("IMG_0002.HEIC", heic(orientation=orientation)).file_id
    assert all(map(is_upright, get_previews(zoe, file_id)))
    assert (get_media(zoe, file_id).taken_at, get_media(zoe, file_id).width) == ("2024-03-15T18:30:12", 640)


def test_200_megapixel_heic_uses_embedded_thumbnail(zoe):
    photo = heic(thumbnails=[320])
    huge = photo.replace(b"ispe" + struct.pack(">III", 0, 640, 480), b"ispe" + struct.pack(">III", 0, 16320, 12240))
    file_id = zoe.upload("huge.heic", huge).file_id
    assert all(map(is_upright, get_previews(zoe, file_id)))
    assert (image_size(get_previews(zoe, file_id)[1]), get_media(zoe, file_id).width) == ((320, 240), 16320)


def test_raw_photo_uses_largest_embedded_jpeg(zoe):
    tags = {ExifTags.Base.SubIFDs: 8, ExifTags.Base.Orientation: 6, ExifTags.Base.DateTime: "2019:02:14 10:00:00"}
    embedded = [
        encode_image(scene(size).transpose(media_files.ORIENTATION_TRANSFORMS[6]), "JPEG")
        for size in ((160, 120), (640, 480))
    ]
    file_id = zoe.upload(
        "a.DNG", encode_image(Image.new("RGB", (16, 12)), "TIFF", tiffinfo=tags) + b"".join(embedded)
    ).file_id
    preview = get_previews(zoe, file_id)[1]
    assert (image_size(preview), is_upright(preview)) == ((640, 480), True)
    assert get_media(zoe, file_id).taken_at == "2019-02-14T10:00:00"


@pytest.mark.parametrize("ending", ["MTS", "3g2"])
def test_camcorder_and_old_phone_videos_get_previews(zoe, ending):
    installed("ffmpeg")
    assert all(map(is_upright, get_previews(zoe, zoe.upload(f"00001.{ending}", video(ending=ending)).file_id)))


@pytest.mark.parametrize("transfer", ["arib-std-b67", "smpte2084"])
def test_hdr_video_preview_keeps_saturation(zoe, transfer):
    def saturation(picture):
        return ImageStat.Stat(picture.convert("HSV")).mean[1]

    installed("ffmpeg")
    preview = get_previews(zoe, zoe.upload("hdr.mov", video(transfer=transfer)).file_id)[1]
    assert saturation(Image.open(io.BytesIO(preview))) == pytest.approx(saturation(scene((320, 240))), rel=0.2)


def make_png(side):
    def block(kind, data):
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    header = block(b"IHDR", struct.pack(">IIBBBBB", side, side, 1, 0, 0, 0, 0))
    return b"\x89PNG\r\n\x1a\n" + header + block(b"IDAT", zlib.compress(bytes(1 << 20))) + block(b"IEND", b"")


@pytest.mark.parametrize(
    ("name", "data"),
    [
        ("noise.jpg", content(5000)),
        ("cut.jpg", jpeg()[:150]),
        ("billion.png", make_png(32_000)),
        ("hundred million.png", make_png(10_000)),
        ("drawing.png", b"<svg xmlns='http://www.w3.org/2000/svg'/>"),
        ("program.jpg", b"%!PS-Adobe-3.0 EPSF-3.0\n%%BoundingBox: 0 0 9 9\n"),
        ("torn.pdf", b"%PDF-1.7\n" + content(500)),
        ("torn.mp4", b"\0\0\0\x18ftypmp42" + content(500)),
        ("torn.heic", b"\0\0\0\x18ftypheic" + content(500)),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_undecodable_file_is_kept_without_preview(zoe, name, data):
    installed("ffmpeg")
    file_id = zoe.upload(name, data).file_id
    assert CookieClient(zoe).get(f"/previews/{file_id}").status_code == 404
    assert get_media(zoe, file_id).state == "failed"
    assert len(zoe.cluster.chunks_of(file_id)) == 1
    assert zoe.download(file_id) == data


def test_playlist_with_video_extension_is_not_followed(zoe, tmp_path):
    installed("ffmpeg")
    (tmp_path / "other.mp4").write_bytes(video())
    playlist = f"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\n{tmp_path}/other.mp4\n#EXT-X-ENDLIST\n"
    assert CookieClient(zoe).get(f"/previews/{zoe.upload('list.mp4', playlist.encode()).file_id}").status_code == 404


@pytest.mark.parametrize(
    ("taken", "name", "expected"),
    [
        ("0000:00:00 00:00:00", "IMG-20230704-WA0007.jpg", "2023-07-04T12:00:00"),
        ("2099:01:01 00:00:00", "IMG_20220102_030405.jpg", "2022-01-02T03:04:05"),
        (None, "scan.jpg", "2020-09-13T13:26:40"),
    ],
)
def test_photo_without_valid_date_gets_fallback_date_on_commit(zoe, taken, name, expected):
    file_id = zoe.upload(name, jpeg(taken)).file_id
    changed = pb.FileAttributes(modified_ns=1_600_000_000 * 10**9)
    zoe.cluster.files.SetAttributes(
        pb.SetAttributesRequest(session_token=zoe.token, file_id=file_id, attributes=changed)
    )
    assert get_media(zoe, file_id).taken_at == expected
    get_previews(zoe, file_id)
    assert get_media(zoe, file_id).taken_at == expected


def test_previews_cannot_be_used_as_free_storage(zoe):
    tile = Image.frombytes("1", (64, 64), content(512))
    pattern = Image.new("1", (1408, 1024))
    for index in range(22 * 16):
        pattern.paste(tile, (index % 22 * 64, index // 22 * 64))
    small = encode_image(pattern, "PNG", optimize=True)
    assert len(small) < 4096
    assert sum(map(len, get_previews(zoe, zoe.upload("pattern.png", small).file_id))) <= 4096


def test_previews_follow_file_permissions_and_owner_sees_them_in_trash(user):
    reader, outsider = new_user(user.cluster), new_user(user.cluster)
    file_id = user.upload("a.jpg", jpeg()).file_id
    user.share(file_id, reader.email)

    def statuses():
        return [CookieClient(who).get(f"/previews/{file_id}?version=1").status_code for who in (outsider, reader, user)]

    assert statuses() == [404, 200, 200]
    user.delete(file_id)
    assert statuses() == [404, 404, 200]
    user.delete(file_id, permanent=True)
    assert statuses() == [404, 404, 404]


def test_copied_files_share_previews_across_drives(anna):
    friend, folder = new_user(anna.cluster), anna.mkdir("trip")
    file_id = anna.upload("a.jpg", jpeg(), folder=folder).file_id
    generated = get_previews(anna, file_id)
    anna.share(folder, friend.email)
    for entry_id in (file_id, folder):
        anna.cluster.files.CopyFile(pb.CopyFileRequest(session_token=friend.token, file_id=entry_id))
    for path in ("/a.jpg", "/trip/a.jpg"):
        copy = friend.resolve(path).file
        assert copy.media == get_media(anna, file_id, folder)
        assert anna.cluster.chunks_of(copy.file_id) == anna.cluster.chunks_of(file_id)
        assert get_previews(friend, copy.file_id) == generated
    owners = "SELECT 1 FROM media JOIN version USING (version_id) JOIN entry USING (entry_id)"
    assert not anna.cluster.rows(f"{owners} WHERE media.account_id <> entry.account_id")


def test_each_version_has_its_own_previews(user):
    file_id = user.upload("a.jpg", jpeg(size=(64, 48))).file_id
    user.upload("a.jpg", jpeg(size=(48, 64)))
    previews = [CookieClient(user).get(f"/previews/{file_id}?version={number}").content for number in (0, 1, 2)]
    assert list(map(image_size, previews)) == [(48, 64), (64, 48), (48, 64)]


def test_chunk_ids_of_identical_photos_and_their_previews_are_unrelated(zoe):
    photo, chunk_ids = jpeg(size=(1600, 1200)), []
    for user in (new_user(zoe.cluster), new_user(zoe.cluster)):
        user.upload("streamed.jpg", photo)
        user.upload_small(small_file("batched.jpg", jpeg()))
        for name in ("/streamed.jpg", "/batched.jpg"):
            file_id = user.resolve(name).file.file_id
            get_previews(user, file_id)
            stored = user.cluster.chunks_of(file_id)
            assert len(stored) > 1
            chunk_ids += stored
    fragments = [chunk_id[start : start + 12] for chunk_id in chunk_ids for start in range(0, 21, 4)]
    assert len(set(fragments)) == len(fragments)
