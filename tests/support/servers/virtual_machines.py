"""Boot a `BootedMachine`'s disks in QEMU, with a real kernel, udev and USB bus.

QEMU runs without hardware support, which is 10 to 20 times slower. So a test prepares its server in the container, and
only moves it here for what needs a kernel. The guest has no network card, and takes commands on a serial port.
"""

from __future__ import annotations

import base64
import json
import shutil
import socket
import subprocess
from contextlib import ExitStack
from typing import TYPE_CHECKING

from support.faults.namespaces import HOME_ADDRESS
from support.processes.installed_programs import installed
from support.servers import debian
from support.servers.machines import BORROWED

if TYPE_CHECKING:
    from pathlib import Path

    from support.servers.booted_machines import BootedMachine, LoopDisk

PATIENCE_S = 1200
KERNEL_OPTIONS = (
    "console=ttyS0 panic=-1 no_timer_check mitigations=off cryptomgr.notests systemd.journald.forward_to_console=1 "
    f"systemd.show_status=no systemd.default_timeout_start_sec={PATIENCE_S}"
)
# Assemble the same overlay as the container, with the host's folders shared over 9p.
INIT = f"""#!/busybox sh
/busybox mkdir -p /bin /dev /lower /disk /new
/busybox --install -s /bin
mount -t devtmpfs dev /dev
for module in $(cat /modules/order); do insmod /modules/$module; done
set -e
share() {{ mount -t 9p -o ro,trans=virtio,cache=loose,msize=512000 $1 $2; }}
share system /lower
mount -t ext4 /dev/vda /disk
mount -t overlay overlay -o lowerdir=/lower,upperdir=/disk/system/upper,workdir=/disk/system/work /new
for folder in {" ".join(BORROWED)}; do share $(basename $folder) /new$folder; done
ip address add {HOME_ADDRESS}/32 dev lo
exec switch_root /new /sbin/init
"""
SERIAL_SHELL = """#!/bin/sh
exec < /dev/ttyS1 > /dev/ttyS1
stty raw -echo
echo ready
while read -r script; do
    sh -ec "$(echo $script | base64 -d)" < /dev/null > /run/output 2>&1
    echo "$?:$(base64 -w 0 /run/output)"
done
"""
SERIAL_UNIT = "[Service]\nExecStart=/usr/local/sbin/serial-shell\n[Install]\nWantedBy=multi-user.target\n"
UNUSED_UNITS = "getty.target ldconfig systemd-logind systemd-timesyncd avahi-daemon e2scrub_reap systemd-journal-flush"


class VirtualMachine:
    """The container's system, which is shut down first. `usb_disks` are plugged in at boot, and keyed by a name."""

    def __init__(self, container: BootedMachine, folder: Path, usb_disks: dict[str, LoopDisk]) -> None:
        self._usb_disks = usb_disks
        self._console = folder / "guest-console"
        self._closing = ExitStack()
        kernel = debian.kernel()
        _prepare_system(container, kernel)
        container.shut_down()

        # --pdeathsig stops the guest if the test process is killed.
        self._command = ["setpriv", "--pdeathsig=KILL", installed("qemu-system-x86_64")]
        self._command += ["-accel", "tcg", "-m", "1536", "-nodefaults", "-no-reboot", "-display", "none"]
        self._command += ["-cpu", "Westmere", "-device", "qemu-xhci", "-serial", f"file:{self._console}"]
        self._command += ["-kernel", f"{kernel}/vmlinuz", "-append", KERNEL_OPTIONS]
        self._command += ["-initrd", str(_pack_initramfs(kernel, folder))]
        self._command += ["-drive", f"file={container.system_disk.device},format=raw,if=virtio,cache=unsafe"]
        for inside, path in {"system": debian.system(debian.DEBIAN_12), **BORROWED}.items():
            tag = inside.rpartition("/")[2]
            self._command += ["-virtfs", f"local,path={path},mount_tag={tag},security_model=none,readonly=on"]
        for name, disk in usb_disks.items():
            self._command += ["-blockdev", f"host_device,node-name={name},filename={disk.device}"]

    def boot(self) -> None:
        self._shell, shell_end = self._open_channel()
        self._monitor, monitor_end = self._open_channel()
        with shell_end, monitor_end:
            shell = ["-chardev", f"socket,id=shell,fd={shell_end.fileno()}", "-serial", "chardev:shell"]
            monitor = ["-chardev", f"socket,id=qmp,fd={monitor_end.fileno()}", "-mon", "qmp,mode=control"]
            descriptors = [shell_end.fileno(), monitor_end.fileno()]
            process = subprocess.Popen([*self._command, *shell, *monitor], pass_fds=descriptors)
        self._closing.enter_context(process)
        self._closing.callback(process.kill)
        self._call_monitor("qmp_capabilities")
        for name in self._usb_disks:
            self.plug_disk(name)
        assert "ready" in self._shell.readline(), self.logs()

    def plug_disk(self, name: str) -> None:
        self._call_monitor("device_add", driver="usb-storage", id=f"usb-{name}", drive=name)

    def unplug_disk(self, name: str) -> None:
        self._call_monitor("device_del", id=f"usb-{name}")

    def sh(self, script: str) -> str:
        """Run shell commands as root, and return their combined output."""
        print(base64.b64encode(script.encode()).decode(), file=self._shell, flush=True)
        exit_code, _, encoded = self._shell.readline().partition(":")
        output = base64.b64decode(encoded).decode()
        assert exit_code == "0", f"{script}\n{output}\n{self.logs()}"
        return output

    def logs(self) -> str:
        return self._console.read_text(errors="replace")[-10_000:]

    def close(self) -> None:
        self._closing.close()

    def _open_channel(self):
        """Return a text stream, and the socket for QEMU's end of it."""
        own_end, other_end = socket.socketpair()
        with own_end:
            own_end.settimeout(PATIENCE_S)
            return self._closing.enter_context(own_end.makefile("rw")), other_end

    def _call_monitor(self, command: str, **arguments: str) -> None:
        print(json.dumps({"execute": command, "arguments": arguments}), file=self._monitor, flush=True)
        reply = next(message for message in map(json.loads, self._monitor) if message.keys() & {"return", "error"})
        assert "error" not in reply, reply


def _prepare_system(container: BootedMachine, kernel: Path) -> None:
    for package in (kernel / "packages").iterdir():
        container.put(f"/run/{package.name}", package.read_bytes())
    container.sh("dpkg --install /run/*.deb")
    container.sh("install /dev/stdin /usr/local/sbin/serial-shell", SERIAL_SHELL)
    container.sh("cat > /etc/systemd/system/serial-shell.service; systemctl enable serial-shell", SERIAL_UNIT)
    container.sh(f"systemctl mask {UNUSED_UNITS}; touch /etc/.updated /var/.updated")


def _pack_initramfs(kernel: Path, folder: Path) -> Path:
    files = shutil.copytree(kernel / "initramfs", folder / "initramfs")
    (files / "init").write_text(INIT)
    (files / "init").chmod(0o755)
    subprocess.run(["sh", "-ec", "find . | ./busybox cpio -o -H newc > ../initrd"], cwd=files, check=True)
    return folder / "initrd"
