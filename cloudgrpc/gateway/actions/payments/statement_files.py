"""Convert an uploaded statement to text. Spreadsheets and PDFs are only opened in the sandboxed decoder."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.base.text import text_files
from cloudgrpc.errors import StatementLocked, StatementNotText, StatementTooLong, WorkbookEncrypted
from cloudgrpc.gateway.decoder.messages import PDF_SIGNATURE, Extraction
from cloudgrpc.gateway.decoder.process import Decoder

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

# About 5,000 rows. This still fits in one admin console request when base64-encoded. The console has its own copy of
# this limit.
MAX_BYTES = 700 << 10

# Processing time grows with the number of rows, and `MAX_BYTES` alone would allow 175,000 tiny ones.
MAX_LINES = 15_000

# The magic bytes of Excel and LibreOffice workbooks, older Excel workbooks, and PDF files.
DOCUMENT_SIGNATURES = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0", PDF_SIGNATURE)


async def extract_text(content: bytes, password: str = "") -> str:
    """Return a statement's text. `password` unlocks a PDF, and is never stored or logged.

    Raises: StatementTooLong, StatementNotText, StatementLocked, WorkbookEncrypted, DecoderUnavailable.
    """
    if len(content) > MAX_BYTES:
        raise _build_too_long_error()
    text = (
        await _extract_from_document(content, password) if content.startswith(DOCUMENT_SIGNATURES) else _decode(content)
    )
    if text.count("\n") > MAX_LINES:
        raise _build_too_long_error()
    return text


def _decode(content: bytes) -> str:
    try:
        return text_files.decode_export(content)
    except text_files.NotUnicodeError as error:
        raise StatementNotText from error


async def _extract_from_document(content: bytes, password: str) -> str:
    async def pieces() -> AsyncIterator[bytes]:
        yield content

    # Statements are rare, so don't keep a worker running for the next one.
    decoder = Decoder()
    try:
        document = await decoder.extract(Extraction(len(content), MAX_BYTES, password.strip()), pieces())
    finally:
        await decoder.close()
    if document is None:
        raise StatementNotText
    if document.problem == "locked":
        raise StatementLocked
    if document.problem == "encrypted_workbook":
        raise WorkbookEncrypted
    if document.problem == "too_long":
        raise _build_too_long_error()
    # A scanned PDF opens, but has no text.
    if not document.text.strip():
        raise StatementNotText
    return document.text


def _build_too_long_error() -> StatementTooLong:
    return StatementTooLong(maximum_kb=MAX_BYTES >> 10, maximum_lines=MAX_LINES)
