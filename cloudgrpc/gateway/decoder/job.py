"""Handle one file in a sandboxed child, and respond with its previews, its text or a converted copy."""

from __future__ import annotations

import io
import os
import sys
import sysconfig
import tempfile
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO

import msgspec
import PIL

from cloudgrpc.base.text import text_files
from cloudgrpc.common.system import memory_files
from cloudgrpc.gateway.decoder import (
    confinement,
    documents,
    locations,
    motion_photos,
    ocr,
    programs,
    rendering,
    searchable_text,
    sources,
    tags,
    towns,
    transcoding,
)
from cloudgrpc.gateway.decoder.messages import (
    CPU_LIMIT_S,
    DISK_VARIABLE,
    LENGTH_BYTES,
    OCR_CPU_LIMIT_S,
    OCR_VARIABLE,
    STARTED,
    URGENT_VARIABLE,
    AnyRequest,
    Conversion,
    DecodeResult,
    Extraction,
    LocationRequest,
    Place,
    PlaceRequest,
    Request,
    ScanRequest,
    TextRequest,
)

if TYPE_CHECKING:
    import socket

_REQUEST_DECODER = msgspec.json.Decoder(AnyRequest)


def warm_up() -> None:
    """Fill caches and finish lazy imports in the worker, so that each child doesn't spend milliseconds on them."""
    text_files.decode_any(b"text")
    _list_code_folders([])
    confinement.get_memory_limit_bytes()


def serve(connection: socket.socket, scratch: str) -> None:
    """Sandbox this child, then read one request from the gateway's socket and respond to it.

    `scratch` is the only folder the child can write to. The file that receives the content is opened before sandboxing:
    in memory, or in the folder named by `DISK_VARIABLE` for large video originals. `STARTED` tells the gateway it's now
    safe to send untrusted data. Reading for search, and jobs that are allowed more time than an image, run at the
    lowest priority.
    """
    os.chdir(scratch)
    installed = {kind: programs.find(kind) for kind in programs.REQUIRED_BY_FORMAT}
    readable = _list_code_folders([path for paths in installed.values() for path in paths])
    readable.append(str(towns.TABLE_PATH))
    tesseract = programs.find_tesseract() if os.environ.get(OCR_VARIABLE) else None
    if tesseract:
        readable += [*_list_code_folders([tesseract.path]), *tesseract.data_folders]
        confinement.lower_session_priority(is_urgent=bool(os.environ.get(URGENT_VARIABLE)))
    disk = os.environ.get(DISK_VARIABLE)
    file = tempfile.TemporaryFile(dir=disk) if disk else _create_temp_file(scratch)  # noqa: SIM115 - closed below
    confinement.confine([*readable, *([sources.fd_path(file)] if disk else [])], scratch)
    # Redirect stderr so that text from the file can't end up in the gateway's log.
    os.dup2(1, 2)
    connection.sendall(STARTED)
    with connection.makefile("rb") as stream, file:
        request: AnyRequest = _REQUEST_DECODER.decode(stream.readline())
        if isinstance(request, ScanRequest):
            confinement.limit_cpu_time(OCR_CPU_LIMIT_S, is_urgent=False)
            _receive_parts(stream, request, file)
            # Nothing may write the page or its words to a temporary file.
            confinement.limit_file_size(0)
            if tesseract and not tesseract.missing_languages:
                connection.sendall(msgspec.json.encode(ocr.read_page(file, request, tesseract.path)))
            return
        cpu_s = request.cpu_s if isinstance(request, Conversion) else CPU_LIMIT_S
        confinement.limit_cpu_time(cpu_s, is_urgent=cpu_s <= CPU_LIMIT_S and not isinstance(request, TextRequest))
        if isinstance(request, Conversion) and request.to == "video":
            confinement.limit_file_size(request.size_bytes + 2 * request.max_bytes)
            _send_file(connection, transcoding.transcode_video(stream, file, request, *installed["video"]))
            return
        _receive_parts(stream, request, file)
        if isinstance(request, Conversion):
            _send_file(connection, _convert(file, request, installed))
        elif isinstance(request, LocationRequest):
            connection.sendall(msgspec.json.encode(locations.read_location(file, request.parts)))
        elif isinstance(request, PlaceRequest):
            connection.sendall(msgspec.json.encode(Place(towns.find_place(request.location))))
        elif isinstance(request, Extraction):
            connection.sendall(msgspec.json.encode(documents.extract(file, request)))
        elif isinstance(request, TextRequest):
            connection.sendall(msgspec.json.encode(searchable_text.read_text(file, request)))
        else:
            connection.sendall(
                msgspec.json.encode(_add_metadata(file, request, _render_previews(file, request, installed)))
            )


def _list_code_folders(paths: list[str]) -> list[str]:
    """Return the paths containing the code of Python and the given programs.

    A whole prefix such as /opt is too broad, because it may also contain keys.
    """
    bundle = getattr(sys, "_MEIPASS", "")
    # Pillow imports some of its modules late. After `pip install --user`, it isn't in Python's own site-packages.
    packages = [sysconfig.get_path("platlib"), *PIL.__path__]
    python_paths = [bundle, sys.executable] if bundle else [sysconfig.get_path("stdlib"), *packages]
    folders = {Path(path).resolve().parent for path in paths}
    return [*python_paths, *paths, *(str(folder.with_name("lib")) for folder in folders if folder.name == "bin")]


def _create_temp_file(scratch: str) -> BinaryIO:
    # Use an in-memory file so that the plaintext of encrypted content never reaches a disk.
    if memory_files.IS_SUPPORTED:
        return os.fdopen(memory_files.create("content"), "w+b")
    return tempfile.TemporaryFile(dir=scratch)


def _receive_parts(stream: BinaryIO, request: AnyRequest, file: BinaryIO) -> None:
    """Copy the request's parts from the stream into `file`, each at its offset. Raises: EOFError.

    The gateway may send only the start and end of a large file. The gaps read as zeros.
    """
    file.truncate(request.size_bytes)
    for offset, length in request.parts:
        file.seek(offset)
        while (remaining := offset + length - file.tell()) > 0:
            if not file.write(stream.read(min(remaining, 1 << 20))):
                raise EOFError
    file.flush()
    file.seek(0)


def _send_file(connection: socket.socket, file: BinaryIO) -> None:
    connection.sendall(file.seek(0, os.SEEK_END).to_bytes(LENGTH_BYTES))
    file.seek(0)
    while piece := file.read(1 << 20):
        connection.sendall(piece)


def _convert(file: BinaryIO, request: Conversion, installed: dict[str, list[str]]) -> BinaryIO:
    """Convert a photo or PDF that has been received into `file`. Raises: any error if it can't be converted."""
    if request.to == "layout":
        return io.BytesIO(msgspec.json.encode(documents.read_layout(file)))
    if request.to == "page":
        page = sources.render_page(file, request.page)
        return io.BytesIO(rendering.encode_jpeg(page.image.convert("RGB"), request.max_bytes - 1))
    if request.to == "jpeg":
        return transcoding.to_jpeg(sources.read(file, installed))
    video = motion_photos.read_video(file)
    if request.to == "original_motion":
        return io.BytesIO(video)
    # The photo is no longer needed, so its file becomes ffmpeg's input.
    file.seek(0)
    file.truncate()
    video_request = msgspec.structs.replace(request, size_bytes=len(video))
    return transcoding.transcode_video(io.BytesIO(video), file, video_request, *installed["video"])


def _render_previews(file: BinaryIO, request: Request, installed: dict[str, list[str]]) -> DecodeResult:
    """Decode the file and return its thumbnail, preview and metadata, or the reason decoding failed.

    `installed` maps each format to the paths of its external programs. If `is_wary` is set, earlier attempts crashed,
    so only a HEIC's embedded thumbnail is tried. EXIF orientations 5 and 7 are the mirrored quarter turns.
    """
    try:
        source = sources.decode_heic(file, is_wary=True) if request.is_wary else sources.read(file, installed)
        if request.longest_side:
            source.image.thumbnail((request.longest_side, request.longest_side))
        thumbnail, preview = rendering.render(source, request.thumbnail_bytes, request.preview_bytes)
    except sources.ProgramMissing as missing:
        return DecodeResult(needs=str(missing))
    except Exception as error:  # noqa: BLE001 - broken files raise errors of every kind
        return DecodeResult(problem=type(error).__name__)
    return DecodeResult(
        thumbnail, preview, *source.size, source.duration_ms, source.taken, source.orientation in {5, 7}
    )


def _add_metadata(file: BinaryIO, request: Request, result: DecodeResult) -> DecodeResult:
    moov = tags.read_moov(file)
    result.taken = tuple(tags.read_dates(file, request.parts, list(result.taken)))
    embedded_moov = tags.read_moov(io.BytesIO(motion_photos.read_video(file)))
    result.duration_ms = result.duration_ms or tags.read_duration_ms(embedded_moov or moov)
    result.is_motion = tags.is_live_photo_video(moov)
    if request.with_location:
        result.location = locations.read_location(file, request.parts).location
    return result
