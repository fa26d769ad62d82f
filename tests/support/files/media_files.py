"""Generate real images, videos and PDFs, like the ones that cameras and phones produce."""

from __future__ import annotations

import io
import random
import struct
import subprocess
import tempfile
from pathlib import Path

import pillow_heif
from PIL import ExifTags, Image, ImageChops, ImageDraw

CAMERA_SIZE = (4000, 3000)  # about 3 MB with `grain=CAMERA_GRAIN`
CAMERA_GRAIN = 14
DOUALA = (4.05, 9.7)
# How a camera stores an upright scene for each value of EXIF's Orientation.
ORIENTATION_TRANSFORMS = {
    2: Image.Transpose.FLIP_LEFT_RIGHT,
    3: Image.Transpose.ROTATE_180,
    4: Image.Transpose.FLIP_TOP_BOTTOM,
    5: Image.Transpose.TRANSPOSE,
    6: Image.Transpose.ROTATE_90,
    7: Image.Transpose.TRANSVERSE,
    8: Image.Transpose.ROTATE_270,
}


def scene(size: tuple[int, int] = (640, 480), seed: int = 0, grain: int = 0) -> Image.Image:
    """Return a landscape that differs by `seed`: blue sky, a yellow sun at the upper left, and hills."""
    rng, (width, height) = random.Random(seed), size
    picture = Image.new("RGB", size, (rng.randrange(30, 110), rng.randrange(110, 180), rng.randrange(220, 256)))
    pen = ImageDraw.Draw(picture)
    pen.circle((width / 2 - min(size) / 4, height / 2 - min(size) / 4), min(size) / 8, (255, 220, 40))
    for _ in range(12):
        x, top, radius = rng.uniform(0, width), rng.uniform(0.5, 0.9) * height, rng.uniform(0.2, 0.6) * width
        colour = (rng.randrange(20, 200), rng.randrange(90, 190), rng.randrange(10, 80))
        pen.ellipse((x - radius, top, x + radius, top + height), colour)
    for step in (1, 6, 24) if grain else ():  # multi-scale detail survives downscaling, as in a real photo
        coarse = (width // step + 1, height // step + 1)
        noise = Image.frombytes("L", coarse, rng.randbytes(coarse[0] * coarse[1]))
        noise = noise.point(lambda value: value * grain // 128).resize(size, Image.Resampling.BILINEAR)
        picture = ImageChops.add(picture, noise.convert("RGB"), offset=-grain)
    return picture


def is_upright(picture: bytes) -> bool:
    """Return whether an image of a `scene`, or its central square, has the sun at the upper left."""
    with Image.open(io.BytesIO(picture)) as image:
        quarter = min(image.size) // 4
        spot = (image.width // 2 - quarter, image.height // 2 - quarter)
        red, green, blue = image.convert("RGB").crop((*spot, spot[0] + 1, spot[1] + 1)).tobytes()
    return red > 215 and green > 190 and blue < 100


def jpeg(
    taken: str | None = "2024:03:15 18:30:12",
    *,
    size: tuple[int, int] = (640, 480),
    seed: int = 0,
    grain: int = 0,
    orientation: int = 1,
    position: tuple[float, float] | None = None,
) -> bytes:
    """Return a JPEG photo of a `scene`.

    `size`: the displayed size. `position`: the location, in degrees north and east.
    """
    picture, exif = scene(size, seed, grain), Image.Exif()
    exif[ExifTags.Base.Make], exif[ExifTags.Base.Orientation] = "TECNO", orientation
    if taken is not None:
        exif.get_ifd(ExifTags.IFD.Exif)[ExifTags.Base.DateTimeOriginal] = taken
    if position:
        north, east = ((float(int(degrees)), degrees % 1 * 60, 0.0) for degrees in map(abs, position))
        exif.get_ifd(ExifTags.IFD.GPSInfo).update(
            {1: "NS"[position[0] < 0], 2: north, 3: "EW"[position[1] < 0], 4: east}
        )
    stored = (
        picture.transpose(ORIENTATION_TRANSFORMS[orientation]) if orientation in ORIENTATION_TRANSFORMS else picture
    )
    return encode_image(stored, "JPEG", quality=90, exif=exif)


def heic(
    taken: str | None = "2024:03:15 18:30:12",
    *,
    orientation: int = 1,
    position: tuple[float, float] | None = None,
    **options: object,
) -> bytes:
    """Return the same photo as `jpeg`, in HEIC format."""
    with Image.open(io.BytesIO(jpeg(taken, orientation=orientation, position=position))) as photo:
        heif, file = pillow_heif.from_bytes("RGB", photo.size, photo.tobytes()), io.BytesIO()
        heif[0].info.update(options)
        heif.save(file, exif=photo.info["exif"], enc_params={"preset": "ultrafast"})
    return file.getvalue()


def encode_image(picture: Image.Image, kind: str, **options: object) -> bytes:
    """Encode an image as "PNG", "WEBP", "GIF", "PDF" or any other format that Pillow supports."""
    file = io.BytesIO()
    picture.save(file, kind, **options)
    return file.getvalue()


def video(
    taken: str | None = "2024-03-15T17:30:12Z",
    *,
    size: tuple[int, int] = (320, 240),
    seconds: float = 2,
    seed: int = 0,
    ending: str = "mp4",
    is_turned: bool = False,
    transfer: str = "",
    is_hevc: bool = False,
    position: tuple[float, float] | None = None,
) -> bytes:
    """Return a video of a `scene`, encoded as H.264, or as VP8 for "webm". Requires ffmpeg.

    `is_turned`: whether the phone was held upright.
    """
    picture = scene(size, seed)
    tags = [f"creation_time={taken}"] if taken else []
    tags += [f"location={position[0]:+08.4f}{position[1]:+09.4f}/"] if position else []
    with tempfile.TemporaryDirectory() as folder:
        still, raw, rotated = (Path(folder, name) for name in ("still.png", f"raw.{ending}", f"film.{ending}"))
        (picture.transpose(ORIENTATION_TRANSFORMS[6]) if is_turned else picture).save(still)
        codec = ["-c:v", "libvpx"] if ending == "webm" else ["-c:v", "libx264", "-preset", "ultrafast"]
        if transfer:  # HDR
            source = "format=gbrp,zscale=tin=bt709:pin=bt709:min=gbr:rin=pc:npl=203"
            codec += ["-vf", f"{source}:t={transfer}:p=bt2020:m=bt2020nc:r=tv,format=yuv420p", "-color_trc", transfer]
            codec += ["-color_primaries", "bt2020", "-colorspace", "bt2020nc"]
        codec += ["-c:v", "libx265", "-tag:v", "hvc1"] if is_hevc else []
        metadata = [word for tag in tags for word in ("-metadata", tag)]
        _ffmpeg("-loop", 1, "-r", 5, "-i", still, "-t", seconds, "-pix_fmt", "yuv420p", *codec, *metadata, raw)
        if not is_turned:
            return raw.read_bytes()
        try:
            _ffmpeg("-display_rotation", 270, "-i", raw, "-c", "copy", *metadata, rotated)
        except subprocess.CalledProcessError:  # before ffmpeg 6
            _ffmpeg("-i", raw, "-c", "copy", *metadata, "-metadata:s:v", "rotate=270", rotated)
        return rotated.read_bytes()


def mp4_box(kind: bytes, *content: bytes) -> bytes:
    return struct.pack(">I4s", 8 + sum(map(len, content)), kind) + b"".join(content)


def empty_video(created_s: int, *boxes: bytes, seconds: int = 3) -> bytes:
    """Return an MP4 with no frames, whose creation time is the Unix timestamp `created_s`."""
    header = mp4_box(b"mvhd", struct.pack(">5I", 0, created_s + 2_082_844_800, 0, 600, 600 * seconds), bytes(80))
    return mp4_box(b"ftyp", b"mp42", bytes(4)) + mp4_box(b"mdat", bytes(99)) + mp4_box(b"moov", header, *boxes)


def live_video(taken: str = "2024-03-15T18:30:12+0100", film: bytes = b"") -> bytes:
    """Return the video part of a Live Photo.

    `film`: an MP4 with its index at the end. If it's omitted, the video has no frames.
    """
    keys = mp4_box(b"keys", mp4_box(b"mdta", b"com.apple.quicktime.content.identifier"))
    tags = mp4_box(b"free", keys, mp4_box(b"ilst", mp4_box(b"data", struct.pack(">II", 1, 0), taken.encode())))
    film = film or empty_video(1_700_000_000)
    at = film.rindex(b"moov")
    return film[: at - 4] + mp4_box(b"moov", film[at + 4 :], tags)


def motion_photo(film: bytes, maker: str = "pixel") -> bytes:
    """Return a photo that contains the MP4 `film`, laid out as by "pixel", "samsung" or "samsung heic"."""
    if maker == "pixel":
        xmp = (
            f'<rdf:RDF GCamera:MotionPhoto="1"><Item Item:Semantic="MotionPhoto" Item:Length="{len(film)}"/></rdf:RDF>'
        )
        # The second JPEG stands for the HDR gain map.
        return encode_image(scene(), "JPEG", xmp=xmp.encode()) + jpeg(None, size=(64, 48)) + film
    is_heic = maker == "samsung heic"
    field = b"\0\0\x30\x0a\x10\0\0\0MotionPhoto_Data" + (b"mpv2" + bytes(8) if is_heic else film)
    directory = b"SEFH" + struct.pack("<IIHHII", 107, 1, 0, 0x0A30, len(field), len(field))
    trailer = field + directory + struct.pack("<I", len(directory)) + b"SEFT"
    return heic() + mp4_box(b"mpvd", film, mp4_box(b"sefd", trailer)) if is_heic else jpeg() + trailer


def coloured_pdf(page_count: int) -> bytes:
    """Return a PDF whose A4 pages are filled with their `page_colour`."""
    first, *others = (Image.new("RGB", (119, 168), page_colour(number + 1)) for number in range(page_count))
    return encode_image(first, "PDF", save_all=True, append_images=others, resolution=14.4)


def page_colour(number: int) -> tuple[int, int, int]:
    return number * 40 % 240, 160, 200


def _ffmpeg(*words: object) -> None:
    subprocess.run(["ffmpeg", "-v", "error", "-nostdin", "-y", *map(str, words)], check=True, capture_output=True)
