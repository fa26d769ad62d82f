"""Command-line flags for `cloudgrpc doctor`, defined without importing the checks."""

from __future__ import annotations

import argparse
from pathlib import Path

from cloudgrpc.base.text.invisible_characters import trim
from cloudgrpc.common import language
from cloudgrpc.common.language import tr


def add_doctor(roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser) -> None:
    doctor = roles.add_parser(
        "doctor",
        parents=[common],
        help=tr("check this machine for problems"),
        description=tr("""Check this machine for problems that affect a gateway or storage node. The
checks cover settings, the data folder, disk, database, secrets, certificates,
ports, email, Campay, previews, clock and limits. Each result is marked "ok",
"note" or "wrong", and tells you what to do.

The checks don't change anything, so you can run them while a gateway is
running. They sign in to the mail server and Campay, but don't send any email or
buy anything.

Use --trial for a guided half-hour test with your phone instead. It covers the
certificate, email, SMS, buying the cheapest plan, the SMS forwarder, and
uploading a photo from both the web app and the phone app. The report contains
no secrets or personal data, so it's safe to share.
"""),
        epilog=tr("exit codes: 0 = no problems, 1 = problems found"),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    doctor.add_argument(
        "--production",
        action="store_true",
        help=tr("include the production checklist; run this on a gateway's machine"),
    )
    doctor.add_argument(
        "--webhook",
        metavar="URL",
        type=trim,
        help=tr("with --production: the Campay webhook URL, if it isn't on the web app's host"),
    )
    doctor.add_argument(
        "--try-restore",
        metavar="FILE",
        type=Path,
        help=tr("test a backup by restoring it to a temporary database, and record the test date"),
    )
    doctor.add_argument("--send-sms", metavar="NUMBER", help=tr("send a test SMS to a number such as +237670000001"))
    doctor.add_argument(
        "--trial", action="store_true", help=tr("run a guided live test; asks before doing anything that costs money")
    )
    doctor.add_argument("--json", action="store_true", help=tr("print as JSON"))
    language.add_flag(doctor)
