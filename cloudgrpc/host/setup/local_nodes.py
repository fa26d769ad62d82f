"""Create a node on each of the server's disks, in the same `setup` run as the gateway.

These nodes connect to the gateway over loopback, so they aren't affected if the machine's address changes. Their join
codes are never displayed.
"""

from __future__ import annotations

import itertools
import os
from dataclasses import dataclass
from enum import Enum, auto
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.client.terminal import render
from cloudgrpc.common import language
from cloudgrpc.common.language import format_name_list, tr
from cloudgrpc.common.system.fstab_check import FSTAB
from cloudgrpc.common.trust.credentials import CERTS_FOLDER, Credentials
from cloudgrpc.common.trust.gateway_credentials import load_public_certificate
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY
from cloudgrpc.common.trust.join_record import IS_LOCAL_ENV_VAR, LOOPBACK
from cloudgrpc.config import GIB
from cloudgrpc.core.accounts.shared_quotas import MEASURED_VARIABLE, has_shared_quotas
from cloudgrpc.core.nodes import join_code
from cloudgrpc.core.nodes.node_registration import NODE_ID
from cloudgrpc.errors import AuthorityMissing, SetupFailed
from cloudgrpc.host.doctor.checks_ports import find_listening_program
from cloudgrpc.host.setup import disks, fstab, gateways, machine, new_disks, node, recovery, smoke_test
from cloudgrpc.host.setup.disk_choice import choose_own_folders
from cloudgrpc.host.setup.recovery_kit_secrets import read_secrets
from cloudgrpc.host.setup.service_user import HOME, UPGRADES_VARIABLE, USER, as_user
from cloudgrpc.node.stores.folder_reader import FolderReader

if TYPE_CHECKING:
    from collections.abc import Callable, Container, Iterable, Sequence

    from cloudgrpc.config import Config
    from cloudgrpc.host.setup.disks import CandidateDisk
    from cloudgrpc.host.setup.settings_file import SettingsFile

# The answer that selects all the proposed disks.
ALL = "all"
# Where chunks from a previous machine's system disk can be copied.
COPIED_CHUNKS_FOLDER = Path("/srv")


class DefaultDisks(Enum):
    """Which disks get a node if the admin doesn't specify any."""

    PROPOSAL = auto()
    EMPTY_DISKS = auto()
    NONE = auto()


@dataclass(frozen=True)
class NewNode:
    """A node added by this run. `cluster_id` is set if its folder has chunks from the cluster being recovered."""

    node_id: str
    disk: CandidateDisk
    cluster_id: str = ""
    stored_bytes: int = 0
    is_damaged: bool = False

    @property
    def capacity_gb(self) -> str:
        return f"{float(self.disk.capacity_gb) + self.stored_bytes / GIB:.1f}"


def read_installed() -> dict[str, dict[str, str]]:
    """Return the service environment variables of each local node, by node ID."""
    return {node_id: values for node_id, values in node.read_installed().items() if IS_LOCAL_ENV_VAR in values}


def are_unfinished(config: Config) -> bool:
    """Return whether a family server's first run was interrupted between saving settings and adding nodes."""
    is_lacking = len(node.read_installed()) < config.cluster.accepted_copies
    return is_lacking and has_shared_quotas(config) and not gateways.has_run()


def working_ids() -> list[str]:
    """Return the IDs of the local nodes that are running and whose disks are readable."""
    installed = read_installed()
    return [node_id for node_id in list_present_ids() if find_listening_program(int(installed[node_id]["PORT"]))]


def list_present_ids() -> list[str]:
    """Return the IDs of the local nodes whose disks are readable."""
    node_ids = list(read_installed())
    with as_user():
        return [node_id for node_id in node_ids if FolderReader(node.DATA / f"{node.STORE_PREFIX}{node_id}").identity()]


def list_folders_if_all_working() -> list[Path]:
    """Return the folder of each added storage disk, or [] if any local node isn't working."""
    node_ids = read_installed().keys()
    if node_ids != set(working_ids()):
        return []
    return [_disk_folder(node_id) for node_id in node_ids if node.get_disk(node_id)]


def find_missing_disks() -> list[Path]:
    """Return the mount points where a local node is waiting for its disk."""
    stores = [node.get_disk(node_id) for node_id in read_installed()]
    return [point for store in stores if store and (point := node.find_missing_mount(store.parent))]


def replaced_disks() -> dict[str, Path]:
    """Return the folder of each node that has a replacement disk it hasn't used yet, by node ID."""
    stores = {node_id: node.get_disk(node_id) for node_id in read_installed() if node.has_run(node_id)}
    return {
        node_id: store.parent
        for node_id, store in stores.items()
        if store and _lacks_identity(store) and not node.find_missing_mount(store.parent)
    }


def check_not_swapped(stores: Sequence[Path]) -> None:
    """Check that no node's disk is mounted in another's place. Raises: SetupFailed.

    A swapped disk would look like a new one, so the gateway would treat the copies on it as lost. `stores` are the
    nodes' folders.
    """
    for store, other in itertools.permutations(filter(_lacks_identity, stores), 2):
        if os.path.isfile(store.parent / other.name / "identity.json"):  # noqa: PTH113 - never raises
            raise SetupFailed(
                reason=tr(
                    "the disk at {folder} should be mounted at {right_folder}; unmount it, then mount it there",
                    folder=store.parent,
                    right_folder=other.parent,
                )
            )


def empty_disks(export_point: Path | None) -> list[CandidateDisk]:
    """Return the mounted disks that are empty, and so were probably prepared for a node."""
    free, _ = _find_free_disks(_list_disk_folders(()), export_point)
    return [disk for disk in free if not disk.is_system and _is_empty(disk.folder)]


def ask(
    answer: Callable[[str, str, str], str],
    earlier: Sequence[NewNode],
    export_point: Path | None,
    *,
    default: DefaultDisks,
) -> list[NewNode]:
    """List the disks, and return new nodes for the ones the admin chooses. Raises: SetupFailed.

    `answer(flag, question, default)` returns the admin's choice. `earlier` lists the nodes adopted by a recovery. The
    disk at `export_point` is used for the nightly export, so it isn't offered.
    """
    folders = _list_disk_folders(earlier)
    taken = _list_mounted_disks(folders.values())
    free, remarks = _find_free_disks(folders, export_point)
    proposal = disks.propose(free, taken)
    _print_disks(folders, free, remarks)
    question = tr("Disks to store files on (enter their folders, or - for none)")
    if folders:
        question = tr("Additional disks to store files on (enter their folders, or - for none)")
    suggested = {
        DefaultDisks.PROPOSAL: proposal,
        DefaultDisks.EMPTY_DISKS: empty_disks(export_point),
        DefaultDisks.NONE: [],
    }[default]
    typed = answer("disks", question, ", ".join(str(disk.folder) for disk in suggested))
    names = typed.replace(",", " ").split()
    wanted = dict.fromkeys(Path(name).resolve() for name in names)
    chosen = (
        proposal if names == [ALL] else [_validate_disk(folder) for folder in wanted if folder not in folders.values()]
    )
    check_independent(chosen, taken)
    return assign_node_ids(chosen, set(folders))


def find_previous(kit: dict[str, bytes]) -> list[NewNode]:
    """Return the nodes that a previous machine or OS left on the disks, if they match this recovery kit."""
    usable, _ = _scan_disks()
    search_folders = [*(disk.folder for disk in usable if not disk.is_system), COPIED_CHUNKS_FOLDER]
    stores = [store for parent in search_folders for store in sorted(parent.glob(f"{node.STORE_PREFIX}*"))]
    stores = [store for store in stores if not os.path.islink(store)]  # noqa: PTH114 - never raises
    own_stores = choose_own_folders(stores, read_secrets(kit), note=lambda line: print(render.printable(line)))
    return read_previous(own_stores, node.read_installed().keys(), HOME)


def read_previous(stores: Iterable[Path], known_ids: Container[str], home: Path) -> list[NewNode]:
    """Return a node for each readable folder in `stores`. `home` is on the same disk as the data folder."""
    nodes = {}
    for store in stores:
        node_id = store.name.removeprefix(node.STORE_PREFIX)
        if node_id in known_ids or not NODE_ID.match(node_id):
            continue
        cluster_id = FolderReader(store).cluster_id()
        if not cluster_id:
            print(render.printable(tr("Warning: skipping {folder} because it can't be read.", folder=store)))
            continue
        # du continues after an error, and still prints the total for what it could read.
        usage = machine.try_run("du", "-sxB1", str(store))
        stored_bytes = int(next(iter(usage.stdout.split()), 0))
        is_damaged = usage.returncode != 0
        if is_damaged:
            print(
                tr(
                    "Warning: the disk at {folder} is damaged. Continuing with the data that's still readable.",
                    folder=store.parent,
                )
            )
        nodes[node_id] = NewNode(node_id, disks.find_disk(store.parent, home), cluster_id, stored_bytes, is_damaged)
    return list(nodes.values())


def set_accepted_copies(settings: SettingsFile, new: Sequence[NewNode], *, is_new_drive: bool) -> None:
    if new:
        raise_accepted_copies(settings, len(read_installed()) + len(new), is_new_drive=is_new_drive)


def raise_accepted_copies(settings: SettingsFile, node_count: int, *, is_new_drive: bool) -> None:
    """Raise `accepted_copies` to one copy per local node, up to the replication factor.

    This only applies when adding nodes to a server that doesn't sell storage, and only if the server is new
    (`is_new_drive`) or already has the setting.
    """
    config = settings.load([])
    if config.site.sells or not (is_new_drive or config.cluster.accepted_copies):
        return
    copies = min(node_count, config.cluster.replication_factor)
    settings.put("cluster", accepted_copies=max(copies, config.cluster.accepted_copies))


def add_steps(plan: machine.SetupPlan, new: Sequence[NewNode]) -> None:
    """Plan the folders and services for the new nodes, and update those of the existing nodes."""
    known = node.read_installed()
    check_not_swapped(node.list_disks())
    replaced_folders = replaced_disks()
    _announce_disks(plan, new, list(replaced_folders.values()))
    for node_id in read_installed():
        if node_id in replaced_folders:
            _plan_replaced_disk(plan, node_id)
        else:
            fstab.plan_changed_uuid(plan, disks.find_mount(_disk_folder(node_id)))
        node.plan_disk(plan, node_id, node.get_disk(node_id))
    # `upgrade` updates these nodes along with the gateway. All nodes on a machine share this setting.
    upgrades = next((values[UPGRADES_VARIABLE] for values in known.values() if UPGRADES_VARIABLE in values), "no")
    for new_node in new:
        capacity_gb = new_node.capacity_gb
        values = node.build_initial_env(known) | {"OPTIONS": f"--host {LOOPBACK}", "CAPACITY_GB": capacity_gb}
        known[new_node.node_id] = values | {
            UPGRADES_VARIABLE: upgrades,
            IS_LOCAL_ENV_VAR: "yes",
            MEASURED_VARIABLE: capacity_gb,
        }
        store = new_node.disk.folder / f"{node.STORE_PREFIX}{new_node.node_id}"
        if not new_node.disk.is_system:
            _plan_mounting(plan, new_node.disk.folder)
            node.plan_disk(plan, new_node.node_id, store)
        if new_node.cluster_id:
            # The service user may have a different UID on this machine.
            description = tr("use the existing chunks in {folder}", folder=store)
            run = machine.try_run if new_node.is_damaged else machine.run
            plan.add(description, partial(run, "chown", "-RhP", f"{USER}:{USER}", str(store)))
        else:
            _plan_test(plan, new_node.node_id, new_node.disk.folder)
        node.plan_env_file(plan, new_node.node_id, known[new_node.node_id])
    if new or read_installed():
        plan.add_unit(node.UNIT)


def start(config: Config, new: Sequence[NewNode], *, only_earlier: bool = False) -> None:
    """Join each local node if needed, and start it. Raises: SetupFailed if a new disk can't store a chunk.

    A broken disk from a previous run or machine only causes a warning. `only_earlier` skips nodes that have no chunks,
    because they must not join the empty database during a recovery.
    """
    cluster_ids = {new_node.node_id: new_node.cluster_id for new_node in new}
    known = read_installed()
    # Nodes that the admin disabled stay disabled, unless all of them are, as after `uninstall`.
    has_enabled = any(map(node.is_enabled, known.keys() - cluster_ids.keys()))
    for node_id, values in known.items():
        is_empty = cluster_ids.get(node_id) == ""
        is_disabled = has_enabled and node.has_run(node_id) and not node.is_enabled(node_id)
        if is_disabled or (only_earlier and is_empty):
            continue
        folder = _disk_folder(node_id)
        is_new_disk = new_disks.is_untested(node_id) and not node.find_missing_mount(folder)
        try:
            _start_node(config, node_id, values, cluster_ids.get(node_id, ""))
        except SetupFailed as error:
            if is_new_disk:
                raise
            print(tr("Warning: {reason}.", reason=error.reason))
        if is_new_disk:
            new_disks.check(node_id, int(values["PORT"]), folder)


def _start_node(config: Config, node_id: str, values: dict[str, str], cluster_id: str) -> None:
    if not node.has_joined(node_id):
        node.join(node_id, values, create_join_code(config, node_id, cluster_id), is_quiet=True)
    if fault := node.start(node_id, int(values["PORT"])):
        raise SetupFailed(reason=fault)


def run_smoke_test(config: Config, *, is_recovery: bool) -> bool:
    """Store a test file and read it back. Raises: SetupFailed.

    Skip the test and return False if the server doesn't have enough nodes for its copies yet.
    """
    needed_count = config.cluster.accepted_copies or config.cluster.replication_factor
    if is_recovery and config.cluster.accepted_copies:
        # A family may have recovered from their only surviving disk, and must be able to store files on it.
        needed_count = 1
    if len(read_installed()) < needed_count:
        return False
    status = recovery.get_status()
    try:
        is_working = status.get("mode") == "open" and smoke_test.check_files(config, is_testing_upgrade=False)
    except SetupFailed as error:
        print(render.printable(str(error.reason)))
        is_working = False
    if not is_working:
        raise SetupFailed(
            reason=tr("the server couldn't store and read back a test file; to find out why, run: {cloudgrpc:doctor}")
        )
    return True


def create_join_code(config: Config, node_id: str, cluster_id: str) -> str:
    """Return a join code that points to the gateway on this machine, regardless of its public address.

    During a recovery, `cluster_id` is the cluster that the node's chunks belong to, and replaces the empty database's
    ID in the code. The database then adopts the ID of the first node that joins with chunks.
    """
    code = join_code.decode(machine.run_cli("certs", "invite", node_id))
    with as_user():
        credentials = Credentials.open(HOME / config.data.folder / CERTS_FOLDER, GATEWAY_IDENTITY)
        if credentials is None:
            raise AuthorityMissing
        root, name = load_public_certificate(config, credentials)
    local_code = replace(code, host=LOOPBACK, port=config.gateway.port, name=name, root=root)
    return join_code.encode(replace(local_code, cluster_id=cluster_id or code.cluster_id))


def _disk_folder(node_id: str) -> Path:
    store = node.get_disk(node_id)
    return store.parent if store else disks.ROOT


def _list_disk_folders(earlier: Sequence[NewNode]) -> dict[str, Path]:
    """Return the disk folder of each node that this machine has or is adopting, by node ID."""
    folders = {node_id: _disk_folder(node_id) for node_id in node.read_installed()}
    return folders | {new_node.node_id: new_node.disk.folder for new_node in earlier}


def _list_mounted_disks(folders: Iterable[Path]) -> list[CandidateDisk]:
    return [disks.find_disk(folder) for folder in folders if not node.find_missing_mount(folder)]


def _find_free_disks(folders: dict[str, Path], export_point: Path | None) -> tuple[list[CandidateDisk], list[str]]:
    """Return the same as `_scan_disks`, excluding disks that are already in use."""
    usable, remarks = _scan_disks(skipped=export_point)
    unused = (disk for disk in usable if disk.folder not in folders.values())
    return disks.pick_independent(unused, _list_mounted_disks(folders.values())), remarks


def _lacks_identity(store: Path) -> bool:
    try:
        (store / "identity.json").stat()
    except OSError as error:
        # Any other error means the disk is failing.
        return isinstance(error, FileNotFoundError)
    return False


def _is_empty(folder: Path) -> bool:
    try:
        return all(entry.name == "lost+found" for entry in folder.iterdir())
    except OSError:
        return False


def _scan_disks(skipped: Path | None = None) -> tuple[list[CandidateDisk], list[str]]:
    """Return the file systems that a node can use, and a message explaining each unusable disk."""
    usable = [disks.find_disk(disks.ROOT)]
    remarks = []
    for mount in disks.list_candidate_mounts():
        if mount.point == skipped:
            continue
        try:
            usable.append(_validate_disk(mount.point))
        except SetupFailed as error:
            # A partition on the system disk, such as /home, doesn't count as an additional disk.
            if disks.find_physical_devices(mount).isdisjoint(usable[0].devices):
                remarks.append(tr("Unavailable: {reason}.", reason=error.reason))
    remarks += [
        tr("Unavailable: /dev/{device} isn't mounted. Mount it under /mnt, then run setup again.", device=device)
        for device in disks.list_unmounted_devices()
    ]
    return usable, remarks


def _validate_disk(folder: Path) -> CandidateDisk:
    """Return the disk that a folder is on. Raises: SetupFailed if a node can't use it."""
    if folder == disks.ROOT:
        return disks.find_disk(folder)
    node.check_folder(folder)
    check_file_system(folder)
    return disks.find_disk(folder)


def check_file_system(folder: Path, *, allows_memory: bool = False) -> None:
    """Check that a node can use the file system that a folder is on. Raises: SetupFailed."""
    mount = disks.find_mount(folder)
    if mount.kind in disks.NON_LINUX_TYPES:
        raise SetupFailed(
            reason=tr(
                "{folder} uses the {file_system} file system, but a node needs a Linux file system, such as ext4",
                folder=folder,
                file_system=mount.kind,
            )
        )
    if mount.kind in disks.MEMORY_TYPES and not allows_memory:
        raise SetupFailed(
            reason=tr("{folder} is in memory, not on a disk, so a reboot would erase its contents", folder=folder)
        )
    if not mount.is_writable:
        raise SetupFailed(reason=tr("{folder} is read-only", folder=folder))


def check_independent(chosen: Sequence[CandidateDisk], taken: Sequence[CandidateDisk]) -> None:
    separate = disks.pick_independent(chosen, taken)
    for disk in chosen:
        if disk.free_bytes < disks.MIN_FREE_BYTES:
            raise SetupFailed(reason=tr("{folder} is nearly full", folder=disk.folder))
        if disk not in separate:
            raise SetupFailed(
                reason=tr(
                    "{folder} is on the same disk as another node, so a disk failure would affect both",
                    folder=disk.folder,
                )
            )


def assign_node_ids(chosen: Sequence[CandidateDisk], used_ids: set[str]) -> list[NewNode]:
    """Assign node IDs, largest disk first. Folders from a previous installation are left untouched."""
    earlier = [store for disk in chosen for store in sorted(disk.folder.glob(f"{node.STORE_PREFIX}*"))]
    for store in earlier:
        print(
            tr(
                "Warning: {folder} belongs to a previous installation. To recover that installation instead, use "
                "--recover.",
                folder=store,
            )
        )
    used_ids = used_ids | {store.name.removeprefix(node.STORE_PREFIX) for store in earlier}
    names = (f"local{number}" for number in itertools.count(1))
    free_names = (name for name in names if name not in used_ids)
    return [NewNode(next(free_names), disk) for disk in disks.pick_independent(chosen)]


def _print_disks(folders: dict[str, Path], free: Sequence[CandidateDisk], remarks: Sequence[str]) -> None:
    lines = [tr("Disks on this machine:")]
    lines += [tr("  {folder}: used by {name}", folder=path, name=name) for name, path in folders.items()]
    for disk in free:
        size = language.current_locale().size(disk.capacity_bytes)
        if disk.is_system:
            lines.append(tr("  {folder}: {size} available for files (system disk)", folder=disk.folder, size=size))
        else:
            lines.append(tr("  {folder}: {size} available for files", folder=disk.folder, size=size))
    for line in [*lines, *remarks]:
        print(render.printable(line))


def _describe_replacement(folder: Path, *, has_other_disk: bool) -> str:
    if has_other_disk:
        return tr(
            "The new disk at {folder} is working. Your files are being copied to it in the background.", folder=folder
        )
    return tr(
        "The new disk at {folder} is working, but no other disk in this machine has your existing files. To see "
        "what's missing, run:  {cloudgrpc:admin check}",
        folder=folder,
    )


def _announce_disks(plan: machine.SetupPlan, new: Sequence[NewNode], replaced_folders: Sequence[Path]) -> None:
    has_other_disk = len(read_installed()) > len(replaced_folders)
    for folder in replaced_folders:
        plan.announce(
            tr("use the new disk at {folder} in place of the old one", folder=folder),
            _describe_replacement(folder, has_other_disk=has_other_disk),
        )
    if added := [str(new_node.disk.folder) for new_node in new if not new_node.cluster_id]:
        plan.announce(
            tr("store files in {folders}, without touching what's already there", folders=format_name_list(added)),
            tr("Files are now stored in {folders}.", folders=format_name_list(added)),
        )


def _plan_mounting(plan: machine.SetupPlan, folder: Path) -> None:
    """Plan to mount a manually mounted disk at boot, or warn if that isn't possible."""
    mount = disks.find_mount(folder)
    if not fstab.plan_mount(plan, mount):
        print(
            tr(
                "Warning: {mount_point} isn't in {fstab}. After a reboot, its node will stay offline until you mount "
                "the disk.",
                mount_point=mount.point,
                fstab=FSTAB,
            )
        )


def _plan_replaced_disk(plan: machine.SetupPlan, node_id: str) -> None:
    """Check a replacement disk like any new disk, and plan to mount it at boot. Raises: SetupFailed."""
    folder = _disk_folder(node_id)
    others = [other for other_id, other in _list_disk_folders(()).items() if other_id != node_id]
    check_independent([_validate_disk(folder)], _list_mounted_disks(others))
    _plan_mounting(plan, folder)
    _plan_test(plan, node_id, folder)


def _plan_test(plan: machine.SetupPlan, node_id: str, folder: Path) -> None:
    plan.add(tr("test the disk at {folder}", folder=folder), partial(new_disks.mark_untested, node_id))
