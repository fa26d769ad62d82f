"""Define the flags of `cloudgrpc serve`, without importing the server."""

from __future__ import annotations

import argparse
from pathlib import Path

from cloudgrpc.client.terminal.flags import add_ask_nothing
from cloudgrpc.common import language
from cloudgrpc.common.language import tr
from cloudgrpc.host.setup.flags import OWN_DISKS


def add_serve(roles: argparse._SubParsersAction[argparse.ArgumentParser], _common: argparse.ArgumentParser) -> None:
    serve = roles.add_parser(
        "serve",
        help=tr("run a complete server in the foreground, on any Linux machine"),
        description=tr("""Run a server for your family or team: the gateway, and one storage node per
disk. You don't need root. The first start prints the owner's sign-in link.
The options are saved in the data folder, along with the settings in
config.toml. Press Ctrl-C to stop the server.
"""),
        epilog=tr("examples:")
        + """
  cloudgrpc serve --url http://192.168.1.20:8080 --owner anna@example.org
  cloudgrpc serve --disk /mnt/a --disk /mnt/b
  cloudgrpc serve --recover --disk /mnt/a --disk /mnt/b
""",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    serve.add_argument(
        "--url",
        metavar="URL",
        help=tr(
            "URL that users visit: http:// on a home network, or https:// behind your reverse proxy (default: "
            "$CLOUDGRPC_URL)"
        ),
    )
    serve.add_argument("--owner", metavar="ADDRESS", help=tr("your email address (default: $CLOUDGRPC_OWNER)"))
    serve.add_argument(
        "--disk",
        dest="disks",
        action="append",
        default=[],
        metavar="DIR",
        type=Path,
        help=tr("store files on this disk; can be repeated (default: one copy in the data folder)"),
    )
    serve.add_argument(
        "--export-to",
        metavar="DIR|-",
        help=tr("copy all files, unencrypted, to this folder on another disk every night"),
    )
    serve.add_argument(
        "--data-dir", metavar="DIR", help=tr("folder for the database, keys and settings (default: ./cloudgrpc-data)")
    )
    serve.add_argument(
        "--set",
        action="append",
        default=[],
        metavar="SECTION.KEY=VALUE",
        help=tr("set any other setting; can be repeated"),
    )
    tasks = serve.add_argument_group(tr("maintenance (these also work while the server is running)"))
    task = tasks.add_mutually_exclusive_group()
    task.add_argument(
        "--check", action="store_true", help=tr("exit with code 0 if the server can store and read files, or 1 if not")
    )
    task.add_argument(
        "--replace-disk", metavar="DIR", type=Path, help=tr("use the new disk at DIR in place of the old one")
    )
    task.add_argument(
        "--recover",
        metavar="KIT",
        nargs="?",
        const=OWN_DISKS,
        type=Path,
        help=tr(
            "recover a lost, damaged or outdated server from its disks, or using KIT (a recovery kit or "
            "recovery.sealed file)"
        ),
    )
    tasks.add_argument(
        "--lost", metavar="NODE,…", help=tr("with --recover: continue without these permanently lost nodes")
    )
    add_ask_nothing(serve)
    language.add_flag(serve)
