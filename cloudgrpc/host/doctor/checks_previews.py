"""Check that previews can be generated, for which formats, and how well the decoder is sandboxed."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr
from cloudgrpc.core.photos import media
from cloudgrpc.gateway.decoder import confinement, programs
from cloudgrpc.gateway.decoder.messages import Request
from cloudgrpc.gateway.decoder.process import Decoder
from cloudgrpc.gateway.decoder.samples import SAMPLES
from cloudgrpc.host.doctor.findings import DoctorFinding, make_note, make_ok, make_problem

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator

    from cloudgrpc.config import Config


def run_checks(config: Config) -> Iterator[DoctorFinding]:
    """Decode sample files in a real decoder process, and report a missing ffmpeg or a weak sandbox.

    The decoder handles untrusted files while running as the gateway's user. Only Landlock hides the keys from it, and
    Landlock doesn't hide anything in the system folders listed in `confinement.READABLE_PATHS`.
    """
    if not config.previews.enabled:
        yield make_note("previews", tr("disabled on this gateway"), tr("Set [previews] enabled = true."))
        return
    if failed := asyncio.run(_find_failing_samples()):
        yield make_problem(
            "previews", tr("couldn't decode the sample file {file}", file=failed[0]), tr("Reinstall CloudGrpc.")
        )
        return
    has_ffmpeg = bool(programs.find("video"))
    if has_ffmpeg:
        yield make_ok("previews", tr("available for images, PDFs and videos"))
    else:
        yield make_ok("previews", tr("available for images and PDFs"))
        advice = tr(
            "Existing videos will get previews once it's installed. {remedy:install_packages}", packages="ffmpeg"
        )
        yield make_note("previews", tr("not available for videos because ffmpeg isn't installed"), advice)
    if not confinement.can_hide_files():
        if config.is_reachable:
            message = tr("files that visitors upload through links get no previews, and can only be found by name")
            yield make_note("previews", message, tr("Use Linux 5.13 or later with Landlock enabled."))
    elif any(config.data_folder.resolve().is_relative_to(folder) for folder in confinement.READABLE_PATHS):
        message = tr("the data folder is inside a system program folder, which the image decoder process can read")
        yield make_note("previews", message, tr("Move the data folder, for example to /var/lib/cloudgrpc."))


async def _find_failing_samples() -> list[str]:
    decoder = Decoder()
    try:
        return [name for name, sample in SAMPLES.items() if not await _can_decode(decoder, sample)]
    finally:
        await decoder.close()


async def _can_decode(decoder: Decoder, sample: bytes) -> bool:
    async def stream_sample() -> AsyncIterator[bytes]:
        yield sample

    request = Request(len(sample), [(0, len(sample))], media.THUMBNAIL_BYTES, media.PREVIEW_BYTES)
    result = await decoder.decode(request, stream_sample())
    return bool(result and result.preview)
