"""Test the lines that `setup` writes to /etc/fstab, and the validation of each system file by its real parser."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

import pytest

from cloudgrpc.base.old_formats import fstab_lines
from cloudgrpc.host.doctor import checks_setup
from cloudgrpc.host.setup import fstab, machine, system_files
from cloudgrpc.host.setup.disks import MountedFileSystem
from support.processes.installed_programs import installed

pytestmark = pytest.mark.quick

PASSPORT = "/media/anna/My Passport"
ROOT_LINE = "UUID=aa / ext4 defaults 0 1\n"
LINE_FROM_0_6_0 = f"UUID=1234 {PASSPORT} auto defaults,nofail,x-systemd.device-timeout=0,umask=077 0 0\n"


@pytest.fixture
def fstab_path(tmp_path):
    installed("findmnt")
    return tmp_path / "fstab"


def parse_fstab(table, text):
    table.write_text(text)
    assert not list(checks_setup.check_fstab(table))
    return json.loads(subprocess.check_output(["findmnt", "--json", "--fstab", "--tab-file", table]))["filesystems"]


@pytest.mark.parametrize("folder", [PASSPORT, "/mnt/a\tb", "/mnt/a\\040b", "/mnt/été 2"])
@pytest.mark.parametrize(("kind", "written_kind"), [("ext4", "ext4"), ("fuseblk", "auto")])
def test_fstab_line_keeps_special_characters_in_mount_point(fstab_path, folder, kind, written_kind):
    line = fstab.format_line(MountedFileSystem(Path(folder), kind, "/dev/sdc1", "8:33", is_writable=True), "1234")
    (entry,) = parse_fstab(fstab_path, fstab.with_line("", line))
    assert (entry["target"], entry["fstype"]) == (folder, written_kind)
    assert "nofail" in entry["options"]


def test_fstab_line_from_0_6_0_is_reported_and_repaired(fstab_path):
    fstab_path.write_text(ROOT_LINE + LINE_FROM_0_6_0)
    (finding,) = checks_setup.check_fstab(fstab_path)
    assert (finding.status, PASSPORT in finding.words) == ("wrong", True)

    repaired = fstab_lines.repair(ROOT_LINE + 2 * LINE_FROM_0_6_0)
    assert [entry["target"] for entry in parse_fstab(fstab_path, repaired)] == ["/", PASSPORT]
    assert fstab_lines.repair(repaired) == repaired


def test_fstab_repair_keeps_the_admins_own_lines():
    own = "# A comment.\nLABEL=copy /media/anna/My\\040Passport ntfs nofail 0 0\nUUID=bb /mnt/a b ext4 defaults 0 2"
    assert fstab_lines.repair(own) == own
    assert fstab_lines.repair(LINE_FROM_0_6_0 + own) == f"{own}\n"


@pytest.mark.parametrize("gap", ["  ", "     ", " \t "])
def test_fstab_repair_keeps_a_valid_line_whose_columns_are_aligned(fstab_path, gap):
    aligned = f"UUID=bb /mnt/disk1{gap}ext4 {fstab.OPTIONS} 0 2\n"
    assert parse_fstab(fstab_path, aligned)[0]["target"] == "/mnt/disk1"
    assert fstab_lines.repair(aligned) == aligned


def test_fstab_gives_export_owner_access_to_ntfs_disk(fstab_path):
    text = fstab.with_owner(fstab_lines.repair(LINE_FROM_0_6_0), Path(PASSPORT), (1000, 1001))
    assert parse_fstab(fstab_path, text)[0]["options"].endswith("umask=077,uid=1000,gid=1001")
    assert fstab.with_owner(text, Path(PASSPORT), (1000, 1001)) == text


def test_new_disk_replaces_only_the_dead_disks_line():
    others = f"{ROOT_LINE}\n# UUID=bb /mnt/disk ext4\nUUID=cc /mnt/disk2 ext4 nofail 0 2\n"
    dead = 'UUID="dd"\t/mnt/disk/ xfs nofail 0 2'
    new = "UUID=ee /mnt/disk ext4 nofail 0 2"
    text = fstab.with_line(others + dead, new)
    assert text == f"{others}# {dead}\n{new}\n"
    assert fstab.with_line(text, "UUID=ee /mnt/disk ext4 other-options 0 2") == text


@pytest.mark.lengthy
@pytest.mark.parametrize("name", ["cloudgrpc-gateway.service", "cloudgrpc-node@.service", "cloudgrpc-export.timer"])
def test_unit_check_accepts_our_units_and_finds_an_ignored_line(tmp_path, name):
    installed("systemd-analyze")
    assert not system_files.find_unit_errors(Path(name), machine.FILES / name)
    (tmp_path / "new").write_text((machine.FILES / name).read_text().replace("[Unit]\n", "[Unit]\nWants=My Passport\n"))
    assert system_files.find_unit_errors(Path(name), tmp_path / "new")


@pytest.mark.parametrize(("paths", "is_valid"), [('"/mnt/My Passport"', True), ("/mnt/My Passport", False)])
def test_drop_in_check_finds_an_unquoted_space(tmp_path, paths, is_valid):
    installed("systemd-analyze")
    (tmp_path / "new").write_text(f"[Service]\nReadWritePaths={paths}\n")
    faults = system_files.find_unit_errors(Path("cloudgrpc-node@local1.service.d/disk.conf"), tmp_path / "new")
    assert (not faults) == is_valid, faults


def test_caddy_check_finds_an_unknown_directive(tmp_path):
    installed("caddy")
    file = tmp_path / "new"
    file.write_text(":80 {\n\trespond 404\n}\n")
    assert not system_files.find_caddy_errors(file)
    file.write_text(":80 {\n\tanswer 404\n}\n")
    assert "answer" in system_files.find_caddy_errors(file)[0]
