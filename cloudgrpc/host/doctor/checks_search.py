"""Check that content search can read scans."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr
from cloudgrpc.errors import DecoderUnavailable
from cloudgrpc.gateway.decoder import programs
from cloudgrpc.gateway.decoder.process import Decoder
from cloudgrpc.host.doctor.findings import DoctorFinding, make_note, make_ok

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.config import Config

# Shorter than `doctor`'s own limit. OCR has a low priority, so a slow test doesn't mean that anything is wrong.
TIMEOUT_S = 7.0
# The names in Debian and Ubuntu.
TESSERACT_PACKAGES = (
    "tesseract-ocr",
    *(f"tesseract-ocr-{name}" for name in (*programs.OCR_LANGUAGES, programs.ORIENTATION_DATA)),
)


def run_checks(config: Config) -> Iterator[DoctorFinding]:
    if not config.search.contents:
        return
    if problem := diagnose_tesseract():
        advice = tr(
            "Existing scans will be read once it's installed. {remedy:install_packages}",
            packages=" ".join(TESSERACT_PACKAGES),
        )
        yield make_note("search", problem, advice)
    elif (can_read := asyncio.run(_can_read_scans())) is None:
        yield make_note("search", tr("reading scans wasn't tested because the machine is busy"), "")
    elif not can_read:
        problem = tr("scans can only be found by name, because tesseract doesn't work in the sandbox")
        advice = tr("Use your system's own tesseract. {remedy:install_packages}", packages=" ".join(TESSERACT_PACKAGES))
        yield make_note("search", problem, advice)
    else:
        yield make_ok("search", tr("scans can be read in French and English"))


def diagnose_tesseract() -> str:
    """Return what has to be installed to read scans, or "" if nothing is missing."""
    tesseract = programs.find_tesseract()
    if tesseract is None:
        return tr("scans can only be found by name, because tesseract isn't installed or doesn't start")
    if names := ", ".join(tesseract.missing_languages):
        return tr("scans can only be found by name, because tesseract is missing language data: {names}", names=names)
    return ""


async def _can_read_scans() -> bool | None:
    """Return None if the test takes too long."""
    decoder = Decoder(is_for_ocr=True, is_urgent=True)
    try:
        return await asyncio.wait_for(decoder.can_read_scans(), TIMEOUT_S)
    except TimeoutError:
        return None
    except DecoderUnavailable:
        return False
    finally:
        await decoder.close()
