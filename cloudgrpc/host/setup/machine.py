"""Make changes to this machine: packages, the service user, the program, files and services. Every step is
idempotent.
"""

from __future__ import annotations

import hashlib
import os
import pwd
import shutil
import subprocess
import sys
import time
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from dotenv import dotenv_values

from cloudgrpc import __version__
from cloudgrpc.base import deployment
from cloudgrpc.base.text import text_files
from cloudgrpc.base.text.reasons import format_setting_error
from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.common.language import format_name_list, tr
from cloudgrpc.common.system import executable, files
from cloudgrpc.common.trust import private_files
from cloudgrpc.errors import SetupFailed
from cloudgrpc.host.doctor.checks_setup import UNFINISHED_MARKERS
from cloudgrpc.host.setup import system_files
from cloudgrpc.host.setup.releases import DOWNLOADS_FOLDER, Releases
from cloudgrpc.host.setup.service_user import HOME, PROGRAM, RECORDS, USER, as_user, build_process_options

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Iterator, Mapping, Sequence


FILES = Path(__file__).with_name("files")
UNITS = system_files.UNITS
PATH_SYMLINK = Path("/usr/local/bin/cloudgrpc")
HIDDEN_FOLDERS = (Path("/home"), Path("/root"), Path("/tmp"), Path("/var/tmp"))  # noqa: S108 - the units hide these
RELEASES = Releases(PROGRAM.parents[1])


def check() -> None:
    """Check that `setup` is running as root on Debian or Ubuntu with systemd, and can install this program.

    A frozen executable can always be installed. Any other copy must be the `cloudgrpc` script, and its interpreter and
    code must be outside the folders in `HIDDEN_FOLDERS`, which systemd's sandbox hides from the services. Raises:
    SetupFailed.
    """
    if not (shutil.which("systemctl") and shutil.which("apt-get")):
        raise SetupFailed(
            reason=tr(
                "this command requires Debian or Ubuntu with systemd; for other options, see Deployment in the manual"
            )
        )
    if os.geteuid():
        raise SetupFailed(reason=tr("this command must be run as root; run it again with sudo"))
    source = running_release()
    is_frozen = getattr(sys, "frozen", False)
    is_hidden = any(
        Path(file).resolve().is_relative_to(top) for file in (sys.executable, __file__) for top in HIDDEN_FOLDERS
    )
    if not is_frozen and (is_hidden or source.name != PROGRAM.name):
        raise SetupFailed(
            reason=tr("this copy of CloudGrpc can't be run as a service; in a Git clone, use scripts/run.py")
        )


@dataclass
class SetupPlan:
    """The changes to make to this machine, each with a technical description.

    `summary` explains them to the admin in plain language, and `results` says what has changed once they're applied.
    """

    steps: list[tuple[str, Callable[[], object]]] = field(default_factory=list)
    summary: list[str] = field(default_factory=list)
    results: list[str] = field(default_factory=list)
    package_names: list[str] = field(default_factory=list)

    def announce(self, words: str, result: str = "") -> None:
        self.summary.append(words)
        if result:
            self.results.append(result)

    def add(self, words: str, step: Callable[[], object]) -> None:
        self.steps.append((words, step))

    def file(self, path: Path, content: str, *, is_private: bool = False, details: Sequence[str] = ()) -> None:
        """Add a step to write a file, unless it's already up to date. Private files belong to the service user."""
        if read(path) != content:
            description = "\n    ".join([tr("write {path}", path=path), *details])
            self.add(description, partial(write, path, content.encode(), is_private=is_private))

    def add_unit(self, name: str) -> None:
        self.file(UNITS / name, (FILES / name).read_text(encoding="utf-8"))

    def add_packages(self, by_program: Mapping[str, str]) -> None:
        if names := [package for program, package in by_program.items() if not shutil.which(program)]:
            self.add(tr("install packages: {names}", names=", ".join(names)), partial(install_packages, names))
            self.package_names += names

    def add_optional_package(self, name: str, words: str, *, packages: Sequence[str] = ()) -> None:
        """Add a step to install a package, which only warns on failure so that `setup` can be rerun offline.

        If `packages` is given, they're installed instead, and `name` stands for them in the summary.
        """
        self.add(words, partial(try_install_packages, packages or [name]))
        self.package_names.append(name)

    def add_program(self) -> None:
        """Add steps to create the service user and install this program where the systemd units expect it."""
        if not (RECORDS.is_dir() and HOME.is_dir() and _has_user() and HOME.owner() == USER):
            self.add(tr("create the user {user} with the home folder {folder}", user=USER, folder=HOME), _create_user)
        if not is_installed():
            self.add(tr("install CloudGrpc as {program}", program=PROGRAM), _install_program)
            self.announce(tr("install CloudGrpc and start it automatically at boot"))
        elif names := _list_missing_downloads():
            description = tr("copy {names} for remote nodes to download", names=format_name_list(names))
            self.add(description, partial(add_release, running_release()))
            self.announce(description)
        if not os.path.lexists(PATH_SYMLINK):
            self.add(
                tr("create a link to CloudGrpc at {path}", path=PATH_SYMLINK), partial(PATH_SYMLINK.symlink_to, PROGRAM)
            )

    def confirm(self, args: argparse.Namespace, later: Sequence[str] = (), *, is_brief: bool = False) -> bool:
        """Show the changes and return whether to apply them.

        `later` lists additional changes that the caller makes itself. With `is_brief`, only the summary is shown,
        unless this is a dry run.
        """
        lines = [*(description for description, _ in self.steps), *later]
        heading = tr("\nThis will:") if lines else tr("\nNo files need to be changed.")
        if lines and is_brief and not args.dry_run:
            heading = tr("\nThis will (add --dry-run to see the details):")
            packages = [tr("install {names}", names=format_name_list(self.package_names))] if self.package_names else []
            lines = [*packages, *self.summary] or [tr("update CloudGrpc's own files and services")]
        print(heading)
        for line in "".join(f"  {description}\n" for description in lines).splitlines():
            print(render.printable(line))
        return not args.dry_run and (args.yes or not lines or terminal.confirm_change(tr("Continue?")))

    def apply(self) -> None:
        for _, step in self.steps:
            step()


def mark_started(command: str) -> None:
    """Mark a command as started, so that `doctor` reports it as unfinished until `mark_finished` is called."""
    write(UNFINISHED_MARKERS[command], b"")


def mark_finished(command: str) -> None:
    private_files.delete(UNFINISHED_MARKERS[command])


def read(path: Path) -> str:
    """Return a file's text, or "" if it does not exist. Raises: SetupFailed if it isn't Unicode."""
    with as_user() if path.is_relative_to(HOME) else nullcontext():
        return decode(path.read_bytes(), path) if files.exists(path) else ""


def decode(content: bytes, path: Path) -> str:
    """Return the text of the file that belongs at `path`. Raises: SetupFailed if it isn't Unicode."""
    try:
        return text_files.decode(content)
    except text_files.NotUnicodeError as error:
        raise SetupFailed(reason=format_setting_error(str(path), error.reason)) from error


def write(path: Path, content: bytes, *, is_private: bool = False, is_rollback: bool = False) -> None:
    """Replace a file atomically, with its final owner and mode already set.

    A private file is owned by the service user, and only that user can read it. Other files are world-readable. A
    rollback restores a previous version, so it's never rejected. Raises: SetupFailed for an invalid system file.
    """
    path.parent.mkdir(mode=0o755, parents=True, exist_ok=True)
    private_files.write(temp_path := path.with_name(f".{path.name}.new"), content)
    # Use the file descriptor rather than the path, because the service user can swap files in `HOME`.
    with os.fdopen(os.open(temp_path, os.O_RDONLY | os.O_NOFOLLOW)) as file:
        if is_private:
            os.fchown(file.fileno(), *pwd.getpwnam(USER)[2:4])
        else:
            os.fchmod(file.fileno(), 0o644)
    try:
        if not is_rollback:
            system_files.check(path, temp_path)
    except SetupFailed:
        temp_path.unlink()
        raise
    private_files.rename(temp_path, path)


def start(service: str, *inputs: Path, again: str = "restart", must_restart: bool = False) -> None:
    """Enable and start a service, restarting it if the program or `inputs` changed since its last start.

    `inputs` are files such as the service's settings and unit. A record file stores the release and the digest of these
    files as of the last start. `again` is the systemctl command used for restarting, such as "reload-or-restart".
    """
    fingerprint = f"{release_id()} {compute_digest(*inputs)}"
    record = RECORDS / service
    is_current = read(record) == fingerprint and not must_restart
    if not is_current:
        run("systemctl", "daemon-reload")
    run("systemctl", "enable", service)
    run("systemctl", "start" if is_current else again, service)
    write(record, fingerprint.encode())


def release_id() -> str:
    """Return a string that distinguishes this program from earlier ones. Each service's record starts with it."""
    return f"{__version__} {PROGRAM.stat().st_mtime_ns}"


def compute_digest(*paths: Path) -> str:
    return hashlib.sha256("\0".join(map(read, paths)).encode()).hexdigest()


def run(*words: str, **options: Any) -> str:
    """Run a command, and return its output. Raises: SetupFailed."""
    return _get_output(try_run(*words, **options))


def _get_output(result: subprocess.CompletedProcess[str]) -> str:
    if result.returncode:
        command = " ".join(result.args)
        output_tail = (result.stderr or result.stdout).strip()[-1000:].rstrip(".")
        raise SetupFailed(reason=tr("`{command}` failed: {reason}", command=command, reason=output_tail))
    return result.stdout


def try_run(*words: str, **options: Any) -> subprocess.CompletedProcess[str]:
    return subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, **options)  # noqa: S603


def run_cli(*words: str) -> str:
    """Like `run`, but run a `cloudgrpc` command as the server's user, with the server's settings."""
    return _get_output(_run_cli(words))


def try_run_cli(*words: str) -> str:
    """Like `run_cli`, but return the output regardless of the exit code."""
    return _run_cli(words).stdout


def _run_cli(words: Sequence[str]) -> subprocess.CompletedProcess[str]:
    folder = deployment.get_serve_folder()
    if folder is None:
        return try_run(str(PROGRAM), *words, **build_process_options())
    # `serve` already runs as the server's user, and its program isn't installed anywhere.
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with executable.spawn_self(words, os.environ, cwd=folder, text=True, **pipes) as process:
        stdout, stderr = process.communicate()
    return subprocess.CompletedProcess(["cloudgrpc", *words], process.returncode, stdout, stderr)


def wait_for[T](message: str, poll: Callable[[], T], timeout_s: float) -> T:
    """Call `poll` every second until it returns a truthy value or `timeout_s` elapses.

    Return the last result; a timeout doesn't raise. `message` is only shown if the first result is falsy.
    """
    deadline = time.monotonic() + timeout_s
    if result := poll():
        return result
    with show_status(message):
        while not result and time.monotonic() < deadline:
            time.sleep(1)
            result = poll()
    return result


@contextmanager
def show_status(message: str) -> Iterator[None]:
    """Show a status message during the block. It's erased afterwards in a terminal, but kept in a log."""
    if not (sys.stdout.isatty() and sys.stderr.isatty()):
        print(message, flush=True)
        yield
        return
    line = terminal.ProgressLine()
    line.update(message)
    try:
        yield
    finally:
        line.end()


def wait_for_service(service: str, poll: Callable[[], object], timeout_s: float) -> bool:
    """Like `wait_for`, but give up early if the service stops."""
    wait_for(
        tr("Waiting for {program}…", program=service),
        lambda: poll() or try_run("systemctl", "is-active", service).returncode,
        timeout_s,
    )
    return bool(poll())


def read_node_ports() -> dict[str, int]:
    """Return the port of each enabled node on this machine, by service name."""
    files = {f"cloudgrpc-node@{path.stem}.service": path for path in sorted(RECORDS.parent.glob("*.env"))}
    return {name: int(dotenv_values(path).get("PORT") or 0) for name, path in files.items() if is_enabled(name)}


def is_masked(service: str) -> bool:
    return (UNITS / service).is_char_device()


def is_enabled(service: str) -> bool:
    return (UNITS / "multi-user.target.wants" / service).is_symlink()


# Cached, because switching releases changes where the symlinks point.
@cache
def running_release() -> Path:
    return _release_path(Path(sys.executable if getattr(sys, "frozen", False) else sys.argv[0]))


def is_installed() -> bool:
    """Return whether this program is the release that the services run."""
    return PROGRAM.is_symlink() and RELEASES.resolve_link() == RELEASES.folder_for(running_release())


def add_release(source: Path) -> Path:
    """Install a release without making it the current one, and return its folder.

    Any archives and wheels of the same version next to `source` are copied to the `DOWNLOADS_FOLDER` folder. The
    gateway serves them to remote nodes, which download them to install and upgrade.
    """
    (offered := RELEASES.add(source) / DOWNLOADS_FOLDER).mkdir(exist_ok=True)
    for file in _find_downloads(source):
        shutil.copyfile(file, temp_path := offered.with_name(".offered"))
        temp_path.replace(offered / file.name)
    return offered.parent


def _find_downloads(source: Path) -> list[Path]:
    version = [*source.name.split("-"), __version__][1]
    patterns = [f"cloudgrpc-{version}-*.{extension}" for extension in ("tar.gz", "whl")]
    return [file for pattern in patterns for file in source.parent.glob(pattern)]


def _list_missing_downloads() -> list[str]:
    """Return the names of the release files next to this program that the current release doesn't offer yet."""
    offered = RELEASES.root / "current" / DOWNLOADS_FOLDER
    return [file.name for file in _find_downloads(running_release()) if not (offered / file.name).exists()]


def adopt_program(fallback: Path) -> Path:
    """Return the current release, first converting a program installed by pip or an older `setup` into one."""
    RELEASES.switch(folder := RELEASES.add(_release_path(PROGRAM)) if PROGRAM.exists() else fallback)
    return folder


def _release_path(program: Path) -> Path:
    program = program.resolve()
    return program.parent if program.with_name("_internal").is_dir() else program


def _has_user() -> bool:
    return any(account.pw_name == USER for account in pwd.getpwall())


def _create_user() -> None:
    if not _has_user():
        run("useradd", "--system", "--user-group", "--home-dir", str(HOME), "--shell", "/usr/sbin/nologin", USER)
    HOME.mkdir(mode=0o700, exist_ok=True)
    shutil.chown(HOME, USER, USER)
    RECORDS.mkdir(parents=True, exist_ok=True)


def install_packages(names: Sequence[str]) -> None:
    environment = {**os.environ, "DEBIAN_FRONTEND": "noninteractive"}
    # Make apt wait for its lock, because a new server is often still installing updates.
    lock_timeout = "DPkg::Lock::Timeout=300"
    with show_status(tr("Installing {names}…", names=", ".join(names))):
        run("apt-get", "update", env=environment)
        run("apt-get", "-o", lock_timeout, "install", "--yes", "--no-install-recommends", *names, env=environment)


def try_install_packages(names: Sequence[str]) -> None:
    try:
        install_packages(names)
    except SetupFailed as error:
        print(tr("Warning: {reason}.", reason=error.reason))


def _install_program() -> None:
    RELEASES.switch(add_release(running_release()))
