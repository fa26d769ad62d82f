"""Set up a storage node as a service."""

from __future__ import annotations

import os
import re
import shutil
import socket
import subprocess
import sys
import threading
from functools import partial
from pathlib import Path
from pwd import getpwnam
from typing import TYPE_CHECKING

from dotenv import dotenv_values

from cloudgrpc.base.text import numbers
from cloudgrpc.client.terminal import render, terminal, yes_no
from cloudgrpc.common.language import tr
from cloudgrpc.common.network import rpc
from cloudgrpc.common.system import locks
from cloudgrpc.common.system.flushing import flush_folder
from cloudgrpc.common.trust.join_record import IS_LOCAL_ENV_VAR, LOOPBACK, read_join_record
from cloudgrpc.config import GIB, env_file
from cloudgrpc.core.accounts.shared_quotas import FREE_SPACE_FRACTION, MEASURED_VARIABLE, is_measured_capacity
from cloudgrpc.core.nodes import join_code
from cloudgrpc.core.nodes.node_registration import NODE_ID
from cloudgrpc.errors import JoinCodeUnreadable, SetupFailed
from cloudgrpc.host.doctor.checks_ports import find_listening_program
from cloudgrpc.host.setup import disks, hotplug, machine, settings_file
from cloudgrpc.host.setup.service_user import (
    HOME,
    PROGRAM,
    RECORDS,
    UPGRADES_VARIABLE,
    USER,
    as_user,
    build_process_options,
)
from cloudgrpc.host.setup.settings_file import SettingsFile
from cloudgrpc.node import joining, mount_check

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.config import Config
    from cloudgrpc.core.nodes.join_code import JoinCode

UNIT = "cloudgrpc-node@.service"
DATA = HOME / "cloudgrpc-data"
# The prefix of a node's folder name, which is followed by the node ID.
STORE_PREFIX = "node_storage_"
SYSTEM_FOLDERS = frozenset({"/", "/media", "/mnt", "/opt", "/run", "/srv", "/usr", "/var", "/var/lib"})
FIRST_PORT = 9001
DIRECT_PORT_OFFSET = 200
JOIN_TIMEOUT_S = 90.0
CONNECT_S = 20.0


def set_up(args: argparse.Namespace) -> None:
    """Add the node named in a join code, and update every node on this machine.

    `node_envs` maps each node ID to its service's environment variables. The folder and capacity flags apply to the
    joining node, or to the only node. If a join code was given, only that node's failure to start is an error. Raises:
    SetupFailed, JoinCodeUnreadable.
    """
    node_envs = read_installed()
    code = _read_join_code(args, len(node_envs))
    settings = SettingsFile(machine.read(settings_file.PATH), machine.read(HOME / ".env"))
    settings.put_assignments(args.set)
    gateways = settings.load().node.gateways
    node_id = next(iter(node_envs), "")
    if code:
        node_id = _check_code(join_code.decode(code), gateways)

    plan = machine.SetupPlan()
    plan.add_program()
    chosen_disk = None
    if code or len(node_envs) == 1:
        node_envs[node_id] = node_envs.get(node_id) or build_initial_env(node_envs)
        chosen_disk = _plan_chosen_disk(plan, args, node_id, node_envs[node_id])
    elif args.folder or args.capacity is not None:
        raise SetupFailed(
            reason=tr("this machine has more than one node; provide a join code, or edit {path}", path=_env_path("ID"))
        )
    for name in node_envs.keys() - ({node_id} if code or len(node_envs) == 1 else set()):
        plan_disk(plan, name, get_disk(name))
    hotplug.add_step(plan, [*list_disks(), chosen_disk or disks.ROOT])
    upgrades = _choose_upgrades(args, {values.get(UPGRADES_VARIABLE, "") for values in node_envs.values()})
    for name, values in node_envs.items():
        plan_env_file(plan, name, values | {UPGRADES_VARIABLE: upgrades})
    plan.file(settings_file.PATH, settings.text, is_private=True, details=settings.changes())
    plan.add_unit(UNIT)
    later = [tr("join the cluster as {node}", node=node_id)] if code else []
    plan.summary += [*settings.change_summary(), *later]
    if not plan.confirm(args, later, is_brief=True):
        return
    machine.mark_started("setup node")
    plan.apply()
    if code:
        join(node_id, node_envs[node_id], code)
    # A node that its owner has disabled stays disabled, unless all the nodes are disabled.
    names = [name for name in node_envs if is_enabled(name) or (code and name == node_id)] or node_envs
    errors = _start_all(settings.load(), {name: node_envs[name] for name in names})
    if upgrades == "yes":
        print(
            tr(
                "The server can upgrade this node remotely, without root access. To opt out, run:  "
                "{cloudgrpc:setup node --upgrades no}"
            )
        )
    if errors and (not code or node_id in errors):
        raise SetupFailed(reason="; ".join(errors.values()))
    machine.mark_finished("setup node")


def _start_all(config: Config, nodes: dict[str, dict[str, str]]) -> dict[str, str]:
    """Start the nodes, given their environment variables, and return any errors by node ID."""
    errors = {}
    for node_id, values in nodes.items():
        if error := start(node_id, int(values["PORT"])):
            errors[node_id] = error
        else:
            _report_started(config, node_id, values)
    return errors


def read_installed() -> dict[str, dict[str, str]]:
    """Return the environment variables of each node's service, by node ID."""
    return {
        path.stem: {key: value or "" for key, value in dotenv_values(path, interpolate=False).items()}
        for path in sorted(RECORDS.parent.glob("*.env"))
    }


def plan_env_file(plan: machine.SetupPlan, node_id: str, values: dict[str, str]) -> None:
    lines = [env_file.format_assignment(key, value) for key, value in values.items()]
    plan.file(_env_path(node_id), "".join(f"{line}\n" for line in lines), details=lines)


def is_enabled(node_id: str) -> bool:
    return machine.is_enabled(_service_name(node_id))


def has_run(node_id: str) -> bool:
    """Return whether `setup` has ever started a node's service."""
    return (RECORDS / _service_name(node_id)).exists()


def has_joined(node_id: str) -> bool:
    return (DATA / "certs" / f"{node_id}.crt").exists()


def _read_join_code(args: argparse.Namespace, nodes: int) -> str:
    if args.join or not nodes:
        # Turn empty input into a space, so that it's reported as an invalid code.
        return joining.read_code(args.join or "-") or " "
    return joining.read_code("-").strip() if nodes > 1 and not sys.stdin.isatty() else ""


def _check_code(code: JoinCode, gateways: str) -> str:
    """Check that this machine can reach the gateway's cluster port, and return the join code's node ID.

    A join code can only be used once, and joining uses a different port, so a blocked port must be detected before the
    code is used up. `gateways` is the `[node] gateways` setting, which overrides the code's address and skips the
    check. Raises: JoinCodeUnreadable, SetupFailed.
    """
    if not NODE_ID.match(code.node_id):
        raise JoinCodeUnreadable(reason=tr("it doesn't contain a node ID"))
    if not gateways:
        host, port = code.cluster_place
        if error := _probe_port(host, port):
            raise SetupFailed(
                reason=tr(
                    "this machine can't reach {host} on port {port} ({reason}). Make sure every firewall and proxy in "
                    "between allows this port, not just 443. Your join code is still valid",
                    port=port,
                    host=host,
                    reason=error,
                )
            )
    return code.node_id


def _plan_chosen_disk(
    plan: machine.SetupPlan, args: argparse.Namespace, node_id: str, values: dict[str, str]
) -> Path | None:
    """Plan to use the disk the admin chooses, and return it. Set its capacity in `values`, the environment."""
    disk = _choose_disk(args, DATA / f"{STORE_PREFIX}{node_id}", get_disk(node_id))
    plan_disk(plan, node_id, disk)
    previous = values.get("CAPACITY_GB", "")
    chosen = _choose_capacity(args, previous, disk.parent if disk else HOME.parent)
    if is_measured_capacity(values):
        is_kept = args.capacity is None and float(chosen) == float(previous)
        values[MEASURED_VARIABLE] = chosen if is_kept else ""
    values["CAPACITY_GB"] = chosen
    if chosen != previous:
        plan.announce(tr("store up to {size} GB in {folder}", size=chosen, folder=disk.parent if disk else HOME))
    return disk


def plan_disk(plan: machine.SetupPlan, node_id: str, disk: Path | None) -> None:
    """Plan to store a node's chunks in the folder `disk`.

    The node's folder in the data folder becomes a symlink to the disk, and a drop-in file lets the service write there.
    If `disk` is None, the node uses the data folder and no steps are needed.
    """
    if disk is None:
        return
    store = DATA / f"{STORE_PREFIX}{node_id}"
    # A replacement disk doesn't have the folder, so recreate it, but never under an empty mount point.
    if not (store.is_symlink() and os.path.isdir(disk)) and not find_missing_mount(disk.parent):  # noqa: PTH112 - never raises
        plan.add(tr("store chunks in {disk}", disk=disk), partial(_link_store, store, disk))
    plan.file(_drop_in_path(node_id), drop_in_text(disk))


def drop_in_text(disk: Path) -> str:
    """Return the systemd drop-in that gives a node access to its folder on a disk.

    The unit lists the mounts in `Wants=` rather than `Requires=`, because otherwise systemd would never start it after
    a mount timed out. The "-" prefix on each path lets the service start without the folder. The node then waits, and
    the mount propagates into its sandbox later.

    A disk that's mounted while systemd is building the sandbox would be read-only inside it. To prevent this, the
    possible mount points, which exist before the disk is mounted, are also made writable. They're on a second
    `ReadWritePaths=` line, because `get_disk` reads the node's folder from the first.
    """
    mounts = " ".join(disks.mount_unit(folder) for folder in disk.parents[:-1])
    points = [disk.parent, *(folder for folder in disk.parent.parents if str(folder) not in SYSTEM_FOLDERS)]
    writable = " ".join(f"-{point}" for point in points)
    return f"[Unit]\nWants={mounts}\n\n[Service]\nReadWritePaths=-{disk}\nReadWritePaths={writable}\n"


def get_disk(node_id: str) -> Path | None:
    """Return a node's folder on its own disk, or None if it uses the data folder."""
    # The service user can change the symlink, so root only trusts the drop-in file, which it owns.
    match = re.search(r"(?m)^ReadWritePaths=-?(.+)", machine.read(_drop_in_path(node_id)))
    return Path(match[1]) if match else None


def list_disks() -> list[Path]:
    """Return the folder of each node that has its own disk."""
    return [disk for disk in map(get_disk, read_installed()) if disk]


def add_units(plan: machine.SetupPlan) -> None:
    """Plan to write this release's version of the node unit and its drop-in files."""
    plan.add_unit(UNIT)
    for path, text in drop_ins().items():
        plan.file(path, text)


def drop_ins() -> dict[Path, str]:
    """Return this release's drop-in text for each node that has its own disk, by file path."""
    return {_drop_in_path(node_id): drop_in_text(disk) for node_id in read_installed() if (disk := get_disk(node_id))}


def find_missing_mount(folder: Path) -> Path | None:
    """Return the mount point above `folder` where /etc/fstab or a node expects a disk that isn't mounted."""
    with as_user():
        awaited = mount_check.find_unmounted(DATA)
    return disks.find_missing_mount(folder) or next((point for point in awaited if folder.is_relative_to(point)), None)


def _choose_upgrades(args: argparse.Namespace, previous: set[str]) -> str:
    """Return whether the owner allows upgrades ("yes" or "no").

    The choice applies to the whole machine, because all its nodes run as the same user.
    """
    if args.upgrades or previous - {""}:
        return args.upgrades or ("no" if "no" in previous else "yes")
    is_asking = not args.yes and terminal.can_ask()
    question = tr("Allow the server to upgrade this node?")
    answer = terminal.ask(f"{question} {yes_no.choices(default=True)} ") if is_asking else ""
    return "no" if yes_no.read(answer[:1]) is False else "yes"


def start(node_id: str, port: int) -> str:
    """Start a node's service and wait until it's listening. Return an error message, or "" on success.

    A node without a certificate hasn't joined yet. A running node is only restarted if the program or one of its
    configuration files has changed, or if its disk was replaced or remounted.
    """
    if not has_joined(node_id):
        return tr(
            '{node} hasn\'t joined the cluster yet; run setup again with "--join -" and enter a join code', node=node_id
        )
    service = _service_name(node_id)
    disk = get_disk(node_id)
    inputs = (settings_file.PATH, _env_path(node_id), _drop_in_path(node_id), machine.UNITS / UNIT)
    machine.start(service, *inputs, must_restart=disk is not None and _is_unlocked(disk))
    point = find_missing_mount(disk.parent) if disk else None
    if point:
        return tr(
            "{node} is waiting for its disk; mount the disk, or a new one, at {mount_point}",
            node=node_id,
            mount_point=point,
        )
    if not machine.wait_for_service(service, partial(find_listening_program, port), JOIN_TIMEOUT_S):
        return tr(
            "{node} failed to start as a service; for details, run: sudo journalctl -u {service}",
            node=node_id,
            service=service,
        )
    return ""


def _is_unlocked(disk: Path) -> bool:
    """Return whether no node holds the lock in the folder `disk`.

    A running node locks its folder. If this one is unlocked, the node is still using the disk that was there before,
    and needs a restart.
    """
    try:
        with as_user(), (disk / "lock").open("rb") as lock:
            locks.acquire(lock.fileno(), is_shared=True)
    except FileNotFoundError:
        return True
    except OSError:
        # Either the node has the lock, or the disk has failed and a restart wouldn't help.
        return False
    return True


def _print_running(node_id: str) -> None:
    print(
        tr(
            "\n{node} is running and will start automatically after a reboot. You don't need to open any ports.",
            node=node_id,
        )
    )


def _report_started(config: Config, node_id: str, values: dict[str, str]) -> None:
    """Report that a node is running, or warn if it can't reach its gateway.

    An unreachable gateway isn't an error, because the node keeps retrying.
    """
    with as_user():
        joined = read_join_record(DATA / "certs")
    addresses = rpc.places(config.node.gateways) if config.node.gateways else []
    if joined and not addresses:
        addresses = [(LOOPBACK if IS_LOCAL_ENV_VAR in values else joined.cluster_host, joined.cluster_port)]
    if not all(_probe_port(host, port) for host, port in addresses):
        _print_running(node_id)
        return
    print(
        tr(
            "\nWarning: {node} can't reach its gateway, but will keep trying. To find out why, run: {cloudgrpc:doctor}",
            node=node_id,
        )
    )


def _probe_port(host: str, port: int) -> str:
    """Return the reason this machine can't connect to a port, or "" if it can."""
    try:
        socket.create_connection((host.strip("[]"), port), CONNECT_S).close()
    except OSError as error:
        return str(error.strerror or error)
    return ""


def _service_name(node_id: str) -> str:
    return UNIT.replace("@", f"@{node_id}")


def _env_path(node_id: str) -> Path:
    return RECORDS.parent / f"{node_id}.env"


def _drop_in_path(node_id: str) -> Path:
    return machine.UNITS / f"{_service_name(node_id)}.d/disk.conf"


def build_initial_env(node_envs: dict[str, dict[str, str]]) -> dict[str, str]:
    taken = {values.get("PORT") for values in node_envs.values()}
    port = next(port for port in range(FIRST_PORT, FIRST_PORT + len(node_envs) + 1) if str(port) not in taken)
    return {
        "PORT": str(port),
        "OPTIONS": "--host 0.0.0.0",
        "CLOUDGRPC_NODE_DIRECT_PORT": str(port + DIRECT_PORT_OFFSET),
    }


def _choose_disk(args: argparse.Namespace, store: Path, previous: Path | None) -> Path | None:
    """Return the node's folder on the disk that the admin chooses, or None to use the data folder.

    `store` is the node's folder in the data folder, and `previous` is its disk from a previous `setup`. A node that
    already has a storage location can't change it, because its chunks would be left behind. Raises: SetupFailed.
    """
    folder = args.folder
    is_decided = folder is not None or args.yes or previous or store.exists()
    if not is_decided and terminal.can_ask():
        folder = terminal.ask(tr("Disk folder to store chunks in, such as /mnt/disk [system disk]: "))
    if not folder:
        return previous
    parent = Path(folder).resolve()
    check_folder(parent)
    disk = parent / store.name
    if disk != (previous or store.resolve()) and (previous or store.exists()):
        raise SetupFailed(
            reason=tr(
                "this node stores its chunks in {folder}; drain it before you change its disk", folder=previous or store
            )
        )
    return disk


def check_folder(folder: Path) -> None:
    """Check that the service user can enter a disk's folder and systemd doesn't hide it. Raises: SetupFailed."""
    if point := find_missing_mount(folder):
        raise SetupFailed(reason=tr("nothing is mounted at {mount_point}; mount the disk first", mount_point=point))
    if not folder.is_dir() or not str(folder).replace("/", "").replace("-", "").replace("_", "").isalnum():
        raise SetupFailed(
            reason=tr(
                "{folder} must be an existing folder with only letters, numbers, - and _ in its path", folder=folder
            )
        )
    # The service user doesn't exist before the first `setup`.
    user = USER if RECORDS.is_dir() else "nobody"
    is_denied = machine.try_run(
        "test", "-x", str(folder), user=user, group=getpwnam(user).pw_gid, extra_groups=[]
    ).returncode
    if is_denied or any(folder.is_relative_to(hidden) for hidden in machine.HIDDEN_FOLDERS):
        raise SetupFailed(
            reason=tr(
                "system services can't access {folder}; use /etc/fstab to mount the disk under /mnt or /srv",
                folder=folder,
            )
        )


def _choose_capacity(args: argparse.Namespace, previous: str, folder: Path) -> str:
    """Return the node's capacity in GB, as a string, from the flag, the admin's answer or the default.

    The default is `previous`, the value from the previous `setup`, or else 90% of the free space at `folder`. Raises:
    SetupFailed.
    """
    default = previous or f"{max(1, int(shutil.disk_usage(folder).free * FREE_SPACE_FRACTION / GIB))}"
    answer = str(args.capacity) if args.capacity is not None else ""
    if not (answer or args.yes) and terminal.can_ask():
        answer = terminal.ask(tr("Maximum storage to use, in GB [{default}]: ", default=default)).replace(",", ".")
        if doubt := numbers.describe_ambiguity(answer):
            raise SetupFailed(reason=doubt)
    answer = answer or default
    if not answer.replace(".", "", 1).isdecimal() or not float(answer):
        raise SetupFailed(reason=tr("--capacity must be a number greater than 0, in GB"))
    return f"{float(answer):.10g}"


def _link_store(store: Path, disk: Path) -> None:
    for folder in (DATA, disk):
        folder.mkdir(mode=0o700, exist_ok=True)
        os.lchown(folder, *getpwnam(USER)[2:4])
    if not store.is_symlink():
        machine.run("ln", "-sT", str(disk), str(store), **build_process_options())
    flush_folder(DATA)


def join(node_id: str, values: dict[str, str], code: str, *, is_quiet: bool = False) -> None:
    """Run the node in the foreground until the gateway registers it, so that any errors are visible.

    The node saves the certificate it receives and is then stopped, so that the caller can start it as a service.
    `values` are that service's environment variables. The join code is passed on standard input, because other users
    can see a process's arguments. With `is_quiet`, the node's output is only shown on failure. Raises: SetupFailed.
    """
    command = [str(PROGRAM), "node", node_id, values["PORT"], values["CAPACITY_GB"], *values["OPTIONS"].split()]
    machine.try_run("systemctl", "stop", service := _service_name(node_id))
    options = build_process_options()
    options.update(stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    buffered_lines = []
    with subprocess.Popen([*command, "--join", "-"], text=True, **options) as node:  # noqa: S603
        timer = threading.Timer(JOIN_TIMEOUT_S, node.terminate)
        timer.start()
        try:
            print("".join(code.split()), file=node.stdin, flush=True)
            for line in node.stdout or ():
                if is_quiet:
                    buffered_lines.append(line)
                else:
                    print(render.printable(line.rstrip()), flush=True)
                if "joined the gateway" in line:
                    return
        finally:
            timer.cancel()
            node.terminate()
    for line in buffered_lines:
        print(render.printable(line.rstrip()))
    # If the node has run before, it still has its certificate, so start it again.
    if has_run(node_id):
        machine.try_run("systemctl", "start", service)
    raise SetupFailed(reason=tr("the node couldn't join the cluster; see the output above for details"))
