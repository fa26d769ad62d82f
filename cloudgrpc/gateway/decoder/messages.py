"""Define the messages that the gateway and a decoder child exchange over each file's socket.

    child     STARTED, once it is sandboxed
    gateway   a `Request` as a line of JSON, then the bytes of its parts
    child     a `DecodeResult` as JSON, then closes the socket

If the gateway sends a `Conversion` instead, the child responds with the new file's length (`LENGTH_BYTES` bytes)
followed by the file. For an `Extraction`, it responds with an `ExtractedText` as JSON, and for a `TextRequest` with a
`DocumentText`.

A `LocationRequest` gets a `LocationResult`, and a `PlaceRequest` a `Place`.
"""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta, Struct

from cloudgrpc.core.search.readable_files import MAX_LETTERS, MAX_SCANNED_PAGES, Gap

# Must match the command name in cli/__init__.py.
COMMAND = "decode-previews"

# The environment variable that tells a video conversion worker which folder to store originals in.
DISK_VARIABLE = "DECODER_DISK"
# The environment variable that is set for the worker that runs OCR.
OCR_VARIABLE = "DECODER_OCR"
# Set if someone is waiting for the worker, so that it doesn't give way to every other program.
URGENT_VARIABLE = "DECODER_URGENT"

STARTED = b"+"
MAX_RESULT_BYTES = 512 << 10
LENGTH_BYTES = 8

PDF_SIGNATURE = b"%PDF"
PAGE_BREAK = "\f"

# The CPU time limit for an image.
CPU_LIMIT_S = 20
# The same for each run of tesseract. It allows for a dense page on a small ARM board.
OCR_CPU_LIMIT_S = 120

# The wall-clock limit for a conversion. It's long because conversions only get otherwise idle CPU time.
MAX_CONVERSION_S = 7200.0

Pixels = Annotated[int, Meta(ge=0, le=1 << 20)]
PageNumber = Annotated[int, Meta(ge=0, le=MAX_LETTERS)]
ShortText = Annotated[str, Meta(max_length=200, pattern=r"\A[ -~]*\Z")]
# Latitude and longitude, in degrees north and east.
Location = tuple[Annotated[float, Meta(ge=-90, le=90)], Annotated[float, Meta(ge=-180, le=180)]]

# "motion" is a small copy of a Motion Photo's video, and "original_motion" is the unchanged video, with any location.
# "page" is a page of a PDF as a JPEG, and "layout" is its `PdfLayout` as JSON.
ConversionTarget = Literal["jpeg", "video", "motion", "original_motion", "page", "layout"]


class Request(Struct, tag=True):
    """A request for a file's previews. Only the ranges in `parts` are sent; the gaps are treated as zeros."""

    size_bytes: int
    # (offset, length) pairs.
    parts: list[tuple[int, int]]
    # The maximum sizes of the thumbnail and the preview.
    thumbnail_bytes: int
    preview_bytes: int
    # The preview's longest side. 0 means the default size.
    longest_side: int = 0
    # Set if an earlier attempt crashed or timed out. The child then reads only the metadata and a HEIC's embedded
    # thumbnail.
    is_wary: bool = False
    with_location: bool = False


class Conversion(Struct, tag=True):
    """A request to convert a whole file to another format."""

    size_bytes: int
    to: ConversionTarget
    max_bytes: int
    cpu_s: int = CPU_LIMIT_S
    # The PDF page to render, counted from 1.
    page: int = 0

    @property
    def parts(self) -> list[tuple[int, int]]:
        return [(0, self.size_bytes)]


class Extraction(Struct, tag=True):
    """A request to extract the text from a whole PDF or workbook."""

    size_bytes: int
    max_letters: int
    password: str = ""

    @property
    def parts(self) -> list[tuple[int, int]]:
        return [(0, self.size_bytes)]


class TextRequest(Struct, tag=True):
    """A request for the first `max_letters` of a document's text, for content search."""

    size_bytes: int
    max_letters: int
    # Whether the content is a photo's preview. It has no text, but it may show a paper.
    is_photo: bool = False
    # Whether the file is named as a text file, so that any markup in it is part of what the user sees.
    is_plain_text: bool = False

    @property
    def parts(self) -> list[tuple[int, int]]:
        return [(0, self.size_bytes)]


class ScanRequest(Struct, tag=True):
    """A request for one page's `DocumentText`, read by OCR. With no content, it tests tesseract on a blank page."""

    size_bytes: int
    max_letters: int
    # One of `DocumentText.scanned_pages`.
    page: int

    @property
    def parts(self) -> list[tuple[int, int]]:
        return [(0, self.size_bytes)]


class LocationRequest(Struct, tag=True):
    """A request for the location in one piece of a photo."""

    size_bytes: int

    @property
    def parts(self) -> list[tuple[int, int]]:
        return [(0, self.size_bytes)]


class PlaceRequest(Struct, tag=True):
    """A request for the towns and the country at a location. No file follows."""

    location: Location
    size_bytes: int = 0

    @property
    def parts(self) -> list[tuple[int, int]]:
        return []


AnyRequest = Request | LocationRequest | PlaceRequest | Conversion | Extraction | TextRequest | ScanRequest


class DocumentText(Struct):
    """The text that a document can be found by. A scan has no text, but no gap either."""

    text: str = ""
    # Whether the text is a PDF's pages, separated by `PAGE_BREAK`. No other text contains that character.
    has_pages: bool = False
    gap: Gap = ""
    # The pages that need OCR, counted from 1. A photo of a paper is page 0.
    scanned_pages: Annotated[tuple[PageNumber, ...], Meta(max_length=MAX_SCANNED_PAGES)] = ()


class LocationResult(Struct):
    location: Location | None = None
    # False if the photo's tags may be in another piece.
    is_final: bool = True


class Place(Struct):
    # See `core.search.places`.
    lines: list[str]


class ExtractedText(Struct):
    """A file's text, or the reason it couldn't be extracted."""

    text: str = ""
    problem: Literal["", "locked", "encrypted_workbook", "too_long", "unreadable"] = ""


class PdfLayout(Struct, rename="camel"):
    """A PDF's number of pages, and the size of its first page in points."""

    page_count: Annotated[int, Meta(ge=1, le=1 << 30)]
    width: Pixels
    height: Pixels


class DecodeResult(Struct):
    """A child's response. A malicious file may have compromised the child, so the gateway enforces these types."""

    thumbnail: bytes = b""
    preview: bytes = b""
    width: Pixels = 0
    height: Pixels = 0
    # The duration of a video, or of the video inside a Motion Photo.
    duration_ms: Annotated[int, Meta(ge=0, le=1 << 40)] = 0
    # The dates from `tags.read_dates`, reported even if no previews could be made.
    taken: Annotated[tuple[ShortText, ...], Meta(max_length=16)] = ()
    is_transposed: bool = False
    # Whether the file is the video part of a Live Photo.
    is_motion: bool = False
    # The reason no previews could be made.
    problem: ShortText = ""
    # The format whose external program is missing.
    needs: ShortText = ""
    location: Location | None = None
