"""Boot an `Internet` host as a Debian system with real systemd, in a systemd-nspawn container.

Each disk is an ext4 file system on a loop device. The system disk contains an overlay on top of the shared
`debian.system()`. To simulate power loss, a disk is shut down without flushing, as in xfstests, so it loses anything
that wasn't synced.

A container doesn't have its own kernel, udev or clock. It stops when the test process exits, even after `kill -9`.
"""

from __future__ import annotations

import fcntl
import os
import shlex
import struct
import subprocess
import tempfile
import uuid
from contextlib import ExitStack, closing
from pathlib import Path
from typing import TYPE_CHECKING

from support.processes.installed_programs import installed
from support.runs.waiting import wait_until
from support.servers import debian
from support.servers.machines import AS_ROOT, BORROWED, PATH, DebianMachine

if TYPE_CHECKING:
    from support.faults.namespaces import NetworkHost

EXT4_IOC_SHUTDOWN = 0x8004587D
WITHOUT_FLUSH = struct.pack("I", 2)
PATIENCE_S = 300
DAY_S = 86400
SYSTEM_DISK_GB = 16

# This shell is PID 1 of its namespace. It exits when its input closes, and the kernel then kills all the other
# processes.
BOOT = """
mount -t tmpfs tmpfs /run
mkdir /run/disk
mount {device} /run/disk
overlay() {{
    mkdir -p /run/disk/$3/upper /run/disk/$3/work /run/root$2
    mount -t overlay overlay -o "lowerdir=$1,upperdir=/run/disk/$3/upper,workdir=/run/disk/$3/work" /run/root$2
}}
overlay {system} / system
{borrowed}
cat /proc/sys/kernel/random/uuid > /run/root/etc/boot_id
(
    for group in {groups}; do echo 0 > $group/cgroup.procs; done
    exec {nspawn} < /dev/null
) &
cat
"""
TEST_MOUNTS = """
mount {device} {folder}
cd {folder}
mkdir upper work root
mount -t overlay overlay -o lowerdir=/var/tmp,upperdir=upper,workdir=work root
"""
NSPAWN = "--boot --directory=/run/root --machine=server --register=no --keep-unit --resolv-conf=off --link-journal=no"

# On Debian 12, a sandboxed service gets a new /proc with the shared kernel's boot ID, so all nodes would appear to be
# on one machine. These units therefore get the `OWN_BOOT_ID` drop-in, which gives them the container's boot ID. Other
# services, and all services on Debian 13, already see the container's boot ID and would fail to start with the drop-in.
SANDBOXED_UNITS = ("cloudgrpc-gateway", "cloudgrpc-gateway@", "cloudgrpc-node@")
OWN_BOOT_ID = "[Service]\nBindReadOnlyPaths=/etc/boot_id:/proc/sys/kernel/random/boot_id\n"

# The unit that systemd would generate from a `nofail` line in /etc/fstab. In a container, systemd ignores fstab lines
# that refer to devices.
MOUNT_UNIT = """[Mount]
What={device}
Where={folder}
Type=ext4
Options=nofail

[Install]
WantedBy=local-fs.target
"""


class LoopDisk:
    """An empty file system. `device` is its loop device, which disappears once nothing is using it."""

    def __init__(self, image: Path, size_gb: int) -> None:
        _output(installed("mkfs.ext4"), "-q", "-E", "lazy_journal_init=1", str(image), f"{size_gb}G")
        self.device = _output(installed("losetup"), "--find", "--show", str(image))
        self._descriptor = os.open(self.device, os.O_RDONLY)
        # The kernel defers the detach until the device is closed, and the image can be unlinked in the meantime.
        _output(installed("losetup"), "--detach", self.device)
        image.unlink()

    def lose_power(self, folder: Path) -> None:
        """Make all further reads and writes fail. `folder` is the disk's mount point, if it's mounted."""
        descriptor = os.open(folder, os.O_RDONLY)
        try:
            # If the disk isn't mounted, the folder belongs to another file system, which must not be shut down.
            if os.fstat(descriptor).st_dev == os.fstat(self._descriptor).st_rdev:
                fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH)
        finally:
            os.close(descriptor)

    def damage_inode(self, path: str) -> None:
        """Zero a file's inode while the disk is unmounted. `path` is relative to the disk's root."""
        _output(installed("debugfs"), "-w", "-R", f"clri {path}", self.device)

    def format_ntfs(self) -> None:
        _output(installed("mkfs.ntfs"), "--quick", "--quiet", self.device)

    def close(self) -> None:
        os.close(self._descriptor)


class BootedMachine(DebianMachine):
    """A machine whose files survive a reboot.

    `folder` is an empty folder for its disks and console log. If `has_program` is true, the machine borrows the tests'
    Python and source code. Otherwise it only has Debian's programs in its PATH, until `add_python` is called.
    """

    def __init__(
        self,
        host: NetworkHost,
        folder: Path,
        release: str = debian.DEBIAN_12,
        *,
        has_program: bool = True,
    ) -> None:
        self._nspawn = installed("systemd-nspawn")
        self._system = debian.system(release)
        self._borrowed = BORROWED if has_program else {"/opt/python": BORROWED["/opt/python"]}
        self.host = host
        self._folder = folder
        self._closing = ExitStack()
        self._disks: dict[str, LoopDisk] = {}  # by mount point
        self.system_disk = self._new_disk(SYSTEM_DISK_GB)
        self.boot()
        self._add_login()
        for unit in SANDBOXED_UNITS if release == debian.DEBIAN_12 else ():
            self.sh(f"install -D -m 644 /dev/stdin /usr/lib/systemd/system/{unit}.service.d/boot-id.conf", OWN_BOOT_ID)
        if has_program:
            self.sh("mkdir /opt/venv")
            self._install_program()

    def boot(self) -> None:
        """Power on the machine, and wait until systemd has finished starting up."""
        self._groups = _new_control_groups()
        # Use overlays, because `setup` would mistake a bind mount for an extra disk and write to it.
        borrowed = [shlex.join(["overlay", own, inside, Path(inside).name]) for inside, own in self._borrowed.items()]
        binds = [f"--bind={disk.device}" for disk in self._disks.values()]
        script = BOOT.format(
            device=self.system_disk.device,
            system=self._system,
            borrowed="\n".join(borrowed),
            groups=shlex.join(map(str, self._groups)),
            nspawn=shlex.join([self._nspawn, *NSPAWN.split(), *binds]),
        )
        unshare = [installed("unshare"), "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        command = [*self.host.inside.prefix, *unshare, "sh", "-ec", script]
        with (self._folder / "console").open("a") as console:
            self._holder = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=console, stderr=console, env={"PATH": PATH}
            )
        self._pid = self._wait(self._systemd_pid, "the start of systemd")
        namespaces = ["--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup"]
        self.prefix = [installed("nsenter"), f"--target={self._pid}", *namespaces, *AS_ROOT]
        self._wait(self._has_booted, "the end of the boot")

    def reboot(self) -> None:
        self.shut_down()
        self.boot()

    def days_ahead(self) -> int:
        """Return the total number of days skipped by `stay_off` so far."""
        jumps = self.sh("cat /etc/clock-jumps").splitlines()
        return sum(int(jump.split()[1]) for jump in jumps) // DAY_S

    def stay_off(self, days: int) -> None:
        """Reboot so that the built program sees `days` days pass. The system keeps the real time."""
        library = self._folder / "later_clock.so"
        if not library.exists():
            source = Path(__file__).with_name("later_clock.c")
            _output(installed("gcc"), "-shared", "-fPIC", "-O2", "-o", str(library), str(source))
            self.put(f"/usr/lib/{library.name}", library.read_bytes())
            self.sh(f"chmod 644 /usr/lib/{library.name}; echo /usr/lib/{library.name} > /etc/ld.so.preload")
        self.sh(f"echo $(date +%s) {days * DAY_S} >> /etc/clock-jumps; chmod 644 /etc/clock-jumps")
        self.reboot()

    def shut_down(self) -> None:
        """Stop all services cleanly, and power off the machine."""
        subprocess.run([*self.prefix, "systemctl", "poweroff"], check=False)
        self._wait(lambda: not self._systemd_pid(), "the shutdown")
        self._power_off()

    def power_cut(self, *_others: str) -> None:
        """Kill all processes, discard any unsynced data, and boot again."""
        # Freeze the processes first, so that they can't react to the disk errors.
        (self._groups[-1] / "cgroup.freeze").write_text("1")
        for folder in self._disks:
            self.break_disk(folder)
        self.system_disk.lose_power(Path(f"/proc/{self._holder.pid}/root/run/disk"))
        self._power_off()
        self.boot()

    def add_disks(self, *folders: str, size_gb: int = 8) -> None:
        """Install new disks that are mounted at these folders on every boot. This reboots the machine."""
        self._install_disks({folder: self._new_disk(size_gb) for folder in folders})

    def take_disks(self, other: BootedMachine) -> None:
        """Install the data disks from another, powered-off machine. This reboots the machine."""
        self._install_disks(other._disks)

    def _install_disks(self, disks: dict[str, LoopDisk]) -> None:
        self._disks |= disks
        for folder in disks:
            unit = self.mount_unit(folder)
            text = MOUNT_UNIT.format(device=self._disks[folder].device, folder=folder)
            self.sh(f"cat > /etc/systemd/system/{unit}; systemctl enable {unit}", text)
        self.reboot()

    def connect_disk(self, device: str, disk: LoopDisk | None = None, size_gb: int = 4) -> LoopDisk:
        """Plug a disk (a new one by default) into the running machine as an unmounted device, such as /dev/sdb."""
        disk = disk or self._new_disk(size_gb)
        number = Path(disk.device).stat().st_rdev
        self.sh(f"rm -f {device}; mknod {device} b {os.major(number)} {os.minor(number)}")
        return disk

    def mount_unit(self, folder: str) -> str:
        """Return the name of a folder's mount unit, shell-quoted because it can contain backslashes."""
        return shlex.quote(self.sh(f"systemd-escape --path --suffix=mount {folder}").strip())

    def break_disk(self, folder: str, disk: LoopDisk | None = None) -> None:
        """Make the disk at this folder fail until it's remounted. Pass `disk` if it came from `connect_disk`."""
        (disk or self._disks[folder]).lose_power(Path(f"/proc/{self._pid}/root{folder}"))

    def unplug_disk(self, folder: str) -> LoopDisk:
        """Leave the disk at this folder out of future boots, and return it."""
        return self._disks.pop(folder)

    def plug_disk(self, folder: str, disk: LoopDisk) -> None:
        """Plug a disk back into the running machine, and mount it."""
        self._disks[folder] = self.connect_disk(disk.device, disk)
        self.sh(f"systemctl start {self.mount_unit(folder)}")

    def logs(self) -> str:
        script = "journalctl --no-pager --no-hostname | grep -v ' sudo.[0-9]' | tail -n 60 | cut -c 1-300"
        return subprocess.run([*self.prefix, "sh", "-c", script], capture_output=True, text=True, check=False).stdout

    def close(self) -> None:
        self._power_off()
        self._closing.close()

    def _new_disk(self, size_gb: int) -> LoopDisk:
        disk = LoopDisk(self._folder / "disk", size_gb)
        self._closing.callback(disk.close)
        return disk

    def _power_off(self) -> None:
        if self._holder.returncode is not None:
            return
        self._holder.communicate()
        for group in self._groups:
            for folder, _, _ in os.walk(group, topdown=False):
                Path(folder).rmdir()

    def _systemd_pid(self) -> int:
        """Return the PID of the machine's init process as the test sees it, or 0 if it isn't running."""
        try:
            return int((self._groups[0] / "payload/init.scope/cgroup.procs").read_text().split()[0])
        except OSError, IndexError:
            return 0

    def _has_booted(self) -> bool:
        command = [*self.prefix, "systemctl", "is-system-running", "--wait"]
        state = subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()
        return state in {"running", "degraded"}

    def _wait(self, condition, what: str):
        return wait_until(condition, what, PATIENCE_S, lambda: (self._folder / "console").read_text()[-3000:])


def unsupported_reason() -> str:
    """Return the reason why a machine can't be booted here, or "" if it can.

    In many containers, the kernel denies something that a booted machine needs.
    """
    if os.geteuid():
        return "it needs root"
    try:
        groups = _new_control_groups()
        for group in groups:
            group.rmdir()
        with tempfile.TemporaryDirectory() as folder, closing(LoopDisk(Path(folder, "disk"), 1)) as disk:
            script = TEST_MOUNTS.format(device=disk.device, folder=folder)
            _output(installed("unshare"), "--mount", "--net", "--pid", "--fork", "--mount-proc", "sh", "-ec", script)
    except (OSError, KeyError, subprocess.CalledProcessError) as error:
        return str(error)
    return "" if groups else "it has no control groups"


def _new_control_groups() -> list[Path]:
    """Create a cgroup below the test's own in each hierarchy that systemd manages. The last is cgroup v2."""
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    top = Path("/sys/fs/cgroup")
    is_unified = (top / "cgroup.controllers").exists()
    hierarchies = {"": top} if is_unified else {"name=systemd": top / "systemd", "": top / "unified"}
    name = f"cloudgrpc-test-{uuid.uuid4().hex}"
    groups = [folder / own[key].lstrip("/") / name for key, folder in hierarchies.items() if folder.exists()]
    for group in groups:
        group.mkdir()
    return groups


def _output(*command: str) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
