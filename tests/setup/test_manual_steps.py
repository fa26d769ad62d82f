"""Run the commands from the manual's pages for families on Debian 12 with real systemd, without rebooting."""

from __future__ import annotations

import re
from contextlib import ExitStack

import pytest

from cloudgrpc.client.terminal.qr_code import BLACK_ON_WHITE
from support.docs.manual import PAGES, code_blocks, code_spans
from support.processes import recovery_sheet
from support.servers import debian
from support.servers.family import ANSWERS, LOCAL_NAME, TREE, Family, type_at_terminal
from support.servers.machines import LOGIN, LOGIN_HOME
from support.servers.world import ADMIN_EMAIL

pytestmark = [pytest.mark.release, pytest.mark.on_disk, pytest.mark.timeout(5400)]

MANUAL = "\n".join(PAGES[f"docs/running/{name}.md"] for name in ("one-machine", "disks", "export", "backup"))
DISK1, DISK2 = "/mnt/disk1", "/mnt/disk2"
PASSPORT = f"/media/{LOGIN}/My Passport"
EXPORT_FOLDER = f"{PASSPORT}/drive"
MAX_FIRST_LINES = 50
MAX_PLAN_LINES = 9
# ffmpeg is stubbed because it takes a minute to install and only videos need it. On a real machine, the kernel provides
# /dev/fuse.
PREPARE_CONTAINER = "ln -s /bin/false /usr/local/bin/ffmpeg; test -e /dev/fuse || mknod -m 666 /dev/fuse c 10 229"
CHANGE_LOCAL_HOSTNAME = "busctl call org.freedesktop.Avahi / org.freedesktop.Avahi.Server SetHostName s server-2"


def manual_text(part: str) -> str:
    """Return the first code block or inline command in the manual that contains `part`, ignoring sample output."""
    blocks = [block for language, block in code_blocks(MANUAL) if language != "text"]
    return next(text.strip() for text in [*blocks, *code_spans(MANUAL)] if part in text)


class ManualSetupFamily(Family):
    """A family that prepares and mounts its disks by hand. `disks` is keyed by mount point."""

    def __init__(self, stack, folder):
        super().__init__(stack, folder, debian.DEBIAN_12, disks=())
        self.server.sh(PREPARE_CONTAINER)
        self.disks = {}
        self.code = ""

    def run_interactive(self, line, answers=None):
        """Run a command in a terminal, and return the questions it asked and its full output."""
        return type_at_terminal(self.server, f"cd {LOGIN_HOME}; {line}", ANSWERS | (answers or {}))

    def prepare_disk(self, device, folder):
        self.disks[folder] = self.server.connect_disk(device)
        self.server.sh(manual_text("mkfs.ext4").replace("/dev/sdX", device).replace(DISK1, folder))

    def lose_system_disk(self):
        self.wait_until_healthy(node_count=2)
        self.server.shut_down()
        self.server = self.install_debian(self.home)
        self.server.sh(PREPARE_CONTAINER)

    def recover(self, folders, answers=None):
        """Connect the disks and run the manual's recovery commands, without mounting any lost disk."""
        mounting = manual_text("/dev/sdY").splitlines()
        command = manual_text("cloudgrpc-program/cloudgrpc setup --recover")
        for device, folder in zip(("/dev/sdb", "/dev/sdc"), folders, strict=False):
            self.server.connect_disk(device, self.disks[folder])
            self.server.sh(re.sub(r"/dev/sd[XY]", device, next(line for line in mounting if folder in line)))
        return self.run_interactive(command, {"code from your recovery sheet": self.code} | (answers or {}))

    def mounts_at_boot(self, folder):
        """Check that /etc/fstab is valid, and return whether it lists the disk mounted at `folder`.

        The file has to be inspected because a container ignores it.
        """
        assert "parse error at" not in self.server.sh("findmnt --verify || true")
        device = self.server.sh(f"findmnt -no SOURCE '{folder}'").strip()
        source = self.server.sh(f"findmnt --fstab -no SOURCE '{folder}'")
        return source == "UUID=" + self.server.sh(f"blkid -p -s UUID -o value {device}")

    def check_two_copies(self):
        """Store a photo, then check that all photos can be exported from either disk alone."""
        self.store_photo()
        self.check_photos()
        self.wait_until_healthy(node_count=2)
        self.wait(lambda: "No problems found" in self.server.sh("sudo cloudgrpc admin check || true"))
        self.server.sh("sudo cloudgrpc admin backups --now")
        for folder in (DISK1, DISK2):
            assert self.mounts_at_boot(folder)
            self.server.sh(f"sudo cloudgrpc export /srv/rescued --from {folder} --yes", self.code)
            self.check_export("/srv/rescued")
            self.server.sh("rm -r /srv/rescued")

    def check_export(self, folder):
        """Compare the photos with an export, reading it as the parent's user without sudo."""
        for photo in self.photos:
            self.server.put("/run/photo", photo.read_bytes())
            self.server.sh(f"runuser -u {LOGIN} -- cat '{folder}/{ADMIN_EMAIL}/{photo.name}' | cmp /run/photo")


@pytest.fixture
def family(tmp_path):
    with ExitStack() as stack:
        yield ManualSetupFamily(stack, tmp_path)


def set_up(family):
    family.prepare_disk("/dev/sdb", DISK1)
    family.prepare_disk("/dev/sdc", DISK2)
    family.download_tree()
    questions, output = family.run_interactive(f"cd {TREE}; {manual_text('run.py setup')}")
    lines = [line for line in output.rstrip().split("\n") if BLACK_ON_WHITE not in line]
    print(f"The first setup has shown {len(lines)} lines.")
    assert len(lines) <= MAX_FIRST_LINES
    assert len(re.search(r"(?s)This will.*?\n(.*?)Continue\?", output)[1].splitlines()) <= MAX_PLAN_LINES
    assert len(questions) == 5
    assert manual_text("cloudgrpc-program/cloudgrpc setup --recover") in output, (
        "the sheet names the program on the disk"
    )
    family.code = re.search(recovery_sheet.CODE_PATTERN, output)[0].lower().replace("  ", " ")
    family.key = family.server.sh(f"sudo cloudgrpc admin access-key add {ADMIN_EMAIL} phone 2>/dev/null").strip()
    family.store_photo()


def replace_dead_disk(family):
    server = family.server
    server.break_disk(DISK2, family.disks[DISK2])
    family.store_photo()
    family.wait_for_warning(DISK2)
    report = server.sh("sudo cloudgrpc doctor", exit_code=1)
    advice = re.search(rf"The disk at {DISK2} .*\n +> .*run: +(.+)", report)
    assert advice, report
    server.sh(manual_text("umount --lazy"))
    family.prepare_disk("/dev/sdd", DISK2)
    questions, output = family.run_interactive(advice[1])
    assert len(questions) == 1
    assert f"The new disk at {DISK2} is working" in output
    family.check_two_copies()


def export_to_ntfs_disk_with_a_space(family):
    server = family.server
    server.sh("mkdir /mnt/usb")
    questions, output = family.run_interactive("sudo " + manual_text("cloudgrpc export /mnt/usb/drive"))
    assert "system disk" in questions[0]
    assert not server.sh("ls /mnt/usb")

    family.disks[PASSPORT] = server.connect_disk("/dev/sde")
    family.disks[PASSPORT].format_ntfs()
    server.sh(manual_text("/dev/sdX1 /mnt/usb").replace("/dev/sdX1", "/dev/sde").replace("/mnt/usb", f"'{PASSPORT}'"))
    line = manual_text("--export-to").replace("/mnt/usb/drive", f"'{EXPORT_FOLDER}'")
    assert r"My\040Passport auto" in family.type(f"{line} --dry-run")
    questions, output = family.run_interactive(line)
    assert len(questions) == 1
    assert f"copied to {EXPORT_FOLDER} every night" in output
    assert family.mounts_at_boot(PASSPORT)

    # Remount the disk so that it gets the options from its fstab line, as it would on the next boot.
    server.sh(f"umount '{PASSPORT}'; mount '{PASSPORT}'; systemctl start cloudgrpc-export")
    family.check_export(EXPORT_FOLDER)


def upgrade_with_0_6_0_fstab(family):
    server = family.server
    server.sh(r"sed -i 's/My\\040Passport/My Passport/; s/,uid=[0-9]*,gid=[0-9]*//' /etc/fstab")
    assert "invalid line" in server.sh("sudo cloudgrpc doctor", exit_code=1)
    family.type(f"cd {TREE}; {manual_text('run.py upgrade')}")
    assert family.mounts_at_boot(PASSPORT)
    assert "No problems found" in server.sh("sudo cloudgrpc doctor")


def restore_local_hostname(family):
    family.server.sh(CHANGE_LOCAL_HOSTNAME)
    family.wait_for_warning("server-2.local")
    assert "server-2.local" in family.server.sh("sudo cloudgrpc doctor", exit_code=1)
    questions, _ = family.run_interactive("sudo cloudgrpc setup")
    assert len(questions) == 1
    assert family.wait(lambda: family.resolve(LOCAL_NAME)) == family.address
    family.wait_until_healthy(node_count=2)


def recover_with_a_damaged_inode(family):
    chunk = family.server.sh(f"cd {DISK2}; find node_storage_* -size +500k").split()[0]
    family.lose_system_disk()
    family.disks[DISK2].damage_inode(chunk)
    _, output = family.recover([DISK1, DISK2])
    assert f"the disk at {DISK2} is damaged" in output
    assert "Next: replace the damaged disk" in output
    family.check_photos()

    # The export disk wasn't mounted, so the recovery printed the command to re-enable the export.
    family.server.connect_disk("/dev/sde", family.disks[PASSPORT])
    family.server.sh(f"sudo mount --mkdir /dev/sde '{PASSPORT}'")
    family.type(re.search(r"sudo cloudgrpc setup --export-to '.*'", output)[0])
    family.server.sh("systemctl is-active cloudgrpc-export.timer")

    family.server.sh(manual_text("umount --lazy"))
    family.prepare_disk("/dev/sdd", DISK2)
    assert "nightly export" not in family.type("sudo cloudgrpc setup")
    family.check_two_copies()


def recover_from_one_disk(family):
    family.lose_system_disk()
    family.server.connect_disk("/dev/sde", family.disks[PASSPORT])
    # Simulate a Debian desktop install, which can mount NTFS before `setup` has run.
    family.server.sh(f"apt-get -qq update; apt-get -qq install ntfs-3g; mount --mkdir /dev/sde '{PASSPORT}'")
    questions, output = family.recover([DISK1], {"permanently lost": "y"})
    assert sum("disk permanently lost" in question for question in questions) == 1
    assert "was restored to its state on" in output
    assert "ONE copy" in output
    assert "A test file was stored and read back" in output
    # The phone still has its access key from before both recoveries.
    family.check_photos()
    family.store_photo()
    family.server.sh("systemctl is-active cloudgrpc-export.timer; systemctl start cloudgrpc-export")
    family.check_export(EXPORT_FOLDER)

    family.prepare_disk("/dev/sdc", DISK2)
    questions, _ = family.run_interactive(re.search(r"Next: .*(sudo cloudgrpc setup)", output)[1])
    assert len(questions) == 2
    family.check_two_copies()


def test_manual_steps_end_with_two_copies_of_every_photo(family):
    set_up(family)
    export_to_ntfs_disk_with_a_space(family)
    upgrade_with_0_6_0_fstab(family)
    recover_with_a_damaged_inode(family)
    recover_from_one_disk(family)
    replace_dead_disk(family)
    restore_local_hostname(family)
