"""The entry point for `cloudgrpc serve`.

Each task imports its own modules, because a monitor may run `--check` several times a minute.
"""

from __future__ import annotations

import gc
import os
import signal
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base import deployment
from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.common.language import tr
from cloudgrpc.errors import Exit, LocalFile, ServeFailed, SetupFailed, UsageWrong

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable

    from cloudgrpc.config import Config
    from cloudgrpc.host.serve.options import ServeOptions


def run(load: Callable[[], Config], args: argparse.Namespace) -> int:
    """Run the server or one of its maintenance tasks, and return the exit code."""
    # The CLI disabled garbage collection during imports.
    gc.enable()
    os.umask(0o077)
    os.environ.setdefault("GRPC_VERBOSITY", "ERROR")
    data_folder = deployment.get_serve_folder()
    assert data_folder is not None  # noqa: S101 - the CLI always selects one for this role
    if args.lost and not args.recover:
        raise UsageWrong(reason=tr("--lost requires --recover"))
    if sys.platform != "linux":
        raise ServeFailed(reason=tr("this command requires Linux; on other systems, use the container image"))
    if "CLOUDGRPC_CONFIG" in os.environ:
        raise UsageWrong(
            reason=tr(
                "unset CLOUDGRPC_CONFIG, because the settings are kept in {path}", path=data_folder / "config.toml"
            )
        )
    try:
        return _check(load, data_folder) if args.check else _run_task(args, data_folder)
    except SetupFailed as error:
        raise ServeFailed(reason=error.reason) from error
    except OSError as error:
        raise LocalFile(path=error.filename or data_folder, reason=describe_os_error(error)) from error


def _check(load: Callable[[], Config], data_folder: Path) -> int:
    from cloudgrpc.host.serve import health

    problem = health.find_saved_problem(data_folder) or health.find_status_problem(load())
    print(problem or tr("The server can store and read files."))
    return Exit.FAILED if problem else Exit.OK


def _run_task(args: argparse.Namespace, data_folder: Path) -> int:
    from cloudgrpc.host.serve import clone_folder, disks, ownership, recovery, replacement
    from cloudgrpc.host.serve.options import read_options, report

    if args.replace_disk:
        return replacement.replace_disk(data_folder, args)
    default_folder = Path(deployment.DEFAULT_FOLDER).absolute()
    is_default = data_folder == default_folder and not (args.data_dir or os.environ.get("CLOUDGRPC_DATA_FOLDER"))
    if outside_folder := is_default and clone_folder.choose_outside(default_folder):
        data_folder = outside_folder
        deployment.select_served_folder(str(data_folder), may_be_new=True)
    if not args.recover:
        _wait_for_vanished_server(args, data_folder)
    _report_ignored_dotenv(data_folder)
    options = read_options(args, data_folder)
    if disks.is_forbidden(data_folder, os.W_OK):
        raise ServeFailed(reason=disks.describe_forbidden(data_folder))
    _check_intended_folder(options)
    if args.recover:
        ownership.check_disks(options)
    else:
        _check_options(options)
    _prepare_data_folder(data_folder)
    if outside_folder:
        default_folder.symlink_to(data_folder)
        report(tr("The data folder is {folder}, where `git clean` can't delete it.", folder=data_folder))
    if args.recover:
        return recovery.recover(options, args)
    _serve(options)
    return Exit.OK


def _wait_for_vanished_server(args: argparse.Namespace, data_folder: Path) -> None:
    """Wait for a data folder that may be on an unmounted disk, without creating anything in its place."""
    from cloudgrpc.common.system import locks
    from cloudgrpc.host.serve import lost_data
    from cloudgrpc.host.serve.options import read_options, report
    from cloudgrpc.host.serve.server import UPDATE_INTERVAL_S
    from cloudgrpc.host.serve.state import RECOVERY_LOCK

    folders = read_options(args, data_folder).folders
    if message := lost_data.describe_vanished_server(folders, data_folder):
        report(message)
        while lost_data.describe_vanished_server(folders, data_folder) or locks.is_locked(data_folder / RECOVERY_LOCK):
            time.sleep(UPDATE_INTERVAL_S)


def _check_intended_folder(options: ServeOptions) -> None:
    """Catch a command that's run from the wrong folder, before anything is created. Raises: ServeFailed."""
    from cloudgrpc.host.serve import last_folder, lost_data
    from cloudgrpc.host.serve.options import report
    from cloudgrpc.host.serve.state import read_state

    state = read_state(options.data_folder)
    if last_folder.find_other(options.data_folder) and not state.has_run:
        report(last_folder.describe(options.data_folder))
        lost_data.check_disks_are_unclaimed(options.folders or [*map(Path, state.folders)], options.data_folder)


def _check_options(options: ServeOptions) -> None:
    """Reject missing options before anything is created. After data loss, they come from the recovery kit."""
    from cloudgrpc.host.serve import lost_data, settings
    from cloudgrpc.host.serve.options import check_persistent
    from cloudgrpc.host.serve.state import read_state

    check_persistent(options.data_folder)
    state = read_state(options.data_folder)
    state.folders += map(str, options.folders)
    if lost_data.describe_damage(state, options.data_folder):
        return
    # An unreadable file gives the default settings, which look like a new server or a lost database.
    settings.read(options.data_folder)
    if not lost_data.describe_loss(state, options.data_folder):
        settings.choose_url_and_owner(options, settings.load(options.data_folder, tolerated=[]))


def _prepare_data_folder(folder: Path) -> None:
    """Create the data folder, and check that the server can use it. Raises: ServeFailed, SqliteUnsupported."""
    from cloudgrpc.gateway.meta import db
    from cloudgrpc.host.serve import disks
    from cloudgrpc.host.serve.options import check_persistent

    check_persistent(folder)
    is_ours = any((folder / name).exists() for name in (deployment.STATE_FILE, deployment.RUNNING_LOCK))
    if not is_ours and (folder / db.SQLITE_FILE).exists():
        raise ServeFailed(
            reason=tr(
                "{folder} belongs to a server that wasn't created by this command; use another folder", folder=folder
            )
        )
    if not folder.exists():
        disks.check_writable(next(parent for parent in folder.parents if parent.exists()))
        folder.mkdir(mode=0o700, parents=True)
    disks.check_writable(folder)
    db.check_file_system(folder)


def _report_ignored_dotenv(data_folder: Path) -> None:
    """Say that the working folder's .env, which `cloudgrpc gateway` would read, has no effect here."""
    from cloudgrpc.host.serve.options import report

    ignored = Path(".env").absolute()
    used = data_folder / ".env"
    if os.path.isfile(ignored) and os.path.realpath(ignored) != os.path.realpath(used):  # noqa: PTH113 - never raises
        report(tr("Ignoring {ignored}. This server reads {used} instead.", ignored=ignored, used=used))


def _serve(options: ServeOptions) -> None:
    from cloudgrpc.host.serve.options import report
    from cloudgrpc.host.serve.server import Server
    from cloudgrpc.host.supervisor import POLL_INTERVAL_S

    # Signals are only recorded, so that a second one can't interrupt the shutdown.
    received: list[int] = []
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        # `nohup` makes the process ignore SIGHUP.
        if number != signal.SIGHUP or signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, lambda received_number, _frame: received.append(received_number))
    server = Server(options, {})
    with server.running():
        while not received:
            server.check()
            time.sleep(POLL_INTERVAL_S)
        report(tr("Stopping the server…"))
