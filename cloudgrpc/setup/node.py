"""Set up a storage node as a service."""

from __future__ import annotations

import shutil
import subprocess
import threading
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from dotenv import dotenv_values

from cloudgrpc.config import GIB
from cloudgrpc.core.nodes import join_code
from cloudgrpc.core.nodes.node_registration import NODE_ID
from cloudgrpc.doctor.checks_ports import holder
from cloudgrpc.errors import JoinCodeUnreadable, SetupFailed
from cloudgrpc.servers.node import joining
from cloudgrpc.setup import machine, settings_file
from cloudgrpc.setup.service_user import HOME, PROGRAM, RECORDS, USER, process_options
from cloudgrpc.setup.settings_file import SettingsFile
from cloudgrpc.system.flushing import flush_folder
from cloudgrpc.terminal import render, terminal

if TYPE_CHECKING:
    import argparse

UNIT = "cloudgrpc-node@.service"
DATA = HOME / "cloudgrpc-data"
FIRST_PORT, DIRECT_OFFSET = 9001, 200
SHARE_OF_FREE = 0.9
JOIN_S = 90.0


def set_up(args: argparse.Namespace) -> None:
    known = {path.stem: dotenv_values(path) for path in RECORDS.parent.glob("*.env")}
    code = joining.read_code(args.join or "-") if args.join or len(known) != 1 else ""
    node_id = join_code.decoded(code).node_id if code else next(iter(known))
    if not NODE_ID.match(node_id):
        raise JoinCodeUnreadable(reason="it names no node")
    service, store = UNIT.replace("@", f"@{node_id}"), DATA / f"node_storage_{node_id}"
    options, drop_in = RECORDS.parent / f"{node_id}.env", machine.UNITS / f"{service}.d/disk.conf"
    settings = SettingsFile(machine.read(settings_file.PATH), machine.read(HOME / ".env"))
    settings.put_typed(args.set)
    settings.load()

    plan = machine.Plan()
    plan.program()
    disk = _disk(args, store)
    if disk and not (store.is_symlink() and disk.is_dir()):  # a replaced disk lacks the folder
        plan.add(f"keep the chunks in {disk}", partial(_link, store, disk))
    if disk:
        # With the dash, the node starts without the folder, and says that it waits for its disk.
        plan.file(drop_in, f"[Unit]\nRequiresMountsFor={disk}\n\n[Service]\nReadWritePaths=-{disk}\n")
    values = {key: value or "" for key, value in known.get(node_id, {}).items()} or _first_values(known)
    values["CAPACITY_GB"] = _capacity(args, values.get("CAPACITY_GB", ""), disk.parent if disk else HOME.parent)
    lines = [f"{key}={value}" for key, value in values.items()]
    plan.file(options, "".join(f"{line}\n" for line in lines), details=lines)
    plan.file(settings_file.PATH, settings.text, is_private=True, details=settings.changes())
    plan.unit(UNIT)
    if not plan.confirm(args, [f"join the drive as {node_id}"] if code else []):
        return
    plan.apply()
    if code:
        machine.attempt("systemctl", "stop", service)
        try:
            _join(node_id, values, code)
        except SetupFailed:
            if (RECORDS / service).exists():  # it ran before, and its certificate is still there
                machine.attempt("systemctl", "start", service)
            raise
    elif not (DATA / "certs" / f"{node_id}.crt").exists():
        raise SetupFailed(reason=f"{node_id} has not joined yet; add --join - and enter a code")
    machine.start(service, settings_file.PATH, options, drop_in, machine.UNITS / UNIT)
    if not machine.wait_for("the service", lambda: holder(int(values["PORT"])), JOIN_S):
        raise SetupFailed(reason=f"the node does not start as a service; read why with: journalctl -u {service}")
    print(f"\n{node_id} runs, also after a restart. It needs no open port.")


def _first_values(known: dict[str, dict[str, str | None]]) -> dict[str, str]:
    taken = {values.get("PORT") for values in known.values()}
    port = next(port for port in range(FIRST_PORT, FIRST_PORT + len(known) + 1) if str(port) not in taken)
    return {"PORT": str(port), "OPTIONS": "--host 0.0.0.0", "CLOUDGRPC_NODE_DIRECT_PORT": str(port + DIRECT_OFFSET)}


def _disk(args: argparse.Namespace, store: Path) -> Path | None:
    """Return the folder for the chunks, or None for the data folder. Raises: SetupFailed."""
    earlier = store.readlink() if store.is_symlink() else None
    folder = args.folder
    if folder is None and not (args.yes or earlier or store.exists()) and terminal.can_ask():
        folder = terminal.ask("Folder of the disk for the chunks, such as /mnt/disk [the system's disk]: ")
    if not folder:
        return earlier
    parent = Path(folder).resolve()
    if not parent.is_dir() or not str(parent).replace("/", "").replace("-", "").replace("_", "").isalnum():
        raise SetupFailed(reason=f"{parent} must be a folder that exists, named by letters, digits, - and _")
    if any(parent.is_relative_to(hidden) for hidden in machine.HIDDEN):
        raise SetupFailed(reason=f"a service cannot see {parent}; mount the disk below /mnt or /srv")
    disk = parent / store.name
    if disk != earlier and (earlier or store.exists()):
        raise SetupFailed(
            reason=f"this node keeps its chunks in {earlier or store}; drain it before it changes its disk"
        )
    return disk


def _capacity(args: argparse.Namespace, earlier: str, folder: Path) -> str:
    default = earlier or f"{max(1, int(shutil.disk_usage(folder).free * SHARE_OF_FREE / GIB))}"
    answer = str(args.capacity) if args.capacity is not None else ""
    if not (answer or args.yes) and terminal.can_ask():
        answer = terminal.ask(f"Most storage to use, in GB [{default}]: ").replace(",", ".")
    if not (answer := answer or default).replace(".", "", 1).isdecimal() or not float(answer):
        raise SetupFailed(reason="--capacity must be a number of GB above 0")
    return f"{float(answer):.10g}"


def _link(store: Path, disk: Path) -> None:
    for folder in (DATA, disk):
        folder.mkdir(mode=0o700, exist_ok=True)
        shutil.chown(folder, USER, USER)
    if not store.is_symlink():
        store.symlink_to(disk)
    flush_folder(DATA)


def _join(node_id: str, values: dict[str, str], code: str) -> None:
    """Run the node until the gateway has registered it, so that its errors show here. Raises: SetupFailed."""
    command = [str(PROGRAM), "node", node_id, values["PORT"], values["CAPACITY_GB"], *values["OPTIONS"].split()]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    with subprocess.Popen([*command, "--join", "-"], text=True, **(pipes | process_options())) as node:  # noqa: S603
        timer = threading.Timer(JOIN_S, node.terminate)
        timer.start()
        try:
            print("".join(code.split()), file=node.stdin, flush=True)
            for line in node.stdout or ():
                print(render.printable(line.rstrip()), flush=True)
                if "joined the gateway" in line:
                    return
        finally:
            timer.cancel()
            node.terminate()
    raise SetupFailed(reason="the node did not join; the lines above say why")
