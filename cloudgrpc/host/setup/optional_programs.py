"""Install the programs that a gateway can work without: ffmpeg for videos, and tesseract for scans."""

from __future__ import annotations

import os
import shutil
from typing import TYPE_CHECKING, NamedTuple

from cloudgrpc.client.terminal import terminal
from cloudgrpc.common.language import tr
from cloudgrpc.host.doctor import checks_search
from cloudgrpc.host.setup import machine

if TYPE_CHECKING:
    from cloudgrpc.config import Config

# Set for the `setup --yes` that ends an upgrade, because `upgrade` asks first.
SKIP_VARIABLE = "_CLOUDGRPC_SKIP_OPTIONAL_PROGRAMS"


class OptionalProgram(NamedTuple):
    name: str
    packages: tuple[str, ...]
    # Its line in a plan.
    description: str
    question: str


def list_missing(config: Config) -> list[OptionalProgram]:
    missing = []
    if not shutil.which("ffmpeg"):
        description = tr("install ffmpeg for video previews")
        question = tr("Install ffmpeg, so that videos get previews?")
        missing.append(OptionalProgram("ffmpeg", ("ffmpeg",), description, question))
    if config.search.contents and checks_search.diagnose_tesseract():
        description = tr("install tesseract to search inside scans")
        question = tr("Install tesseract, so that scans can be found by the words in them?")
        missing.append(OptionalProgram("tesseract", checks_search.TESSERACT_PACKAGES, description, question))
    return missing


def add_steps(plan: machine.SetupPlan, config: Config) -> None:
    if SKIP_VARIABLE not in os.environ:
        for program in list_missing(config):
            plan.add_optional_package(program.name, program.description, packages=program.packages)


def offer(programs: list[OptionalProgram], *, is_asking: bool) -> None:
    """Install each program unless the admin declines it. A running gateway finds it without a restart."""
    for program in programs:
        if not is_asking or terminal.confirm(program.question):
            machine.try_install_packages(program.packages)
