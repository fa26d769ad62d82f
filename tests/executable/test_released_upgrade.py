"""Data stored by a released executable survives an upgrade and the loss of the server."""

from __future__ import annotations

import hashlib
import json
import os
import random
from contextlib import ExitStack
from datetime import UTC, datetime

import pytest

from cloudgrpc import __version__
from support.clients.authenticator import Authenticator, parse_challenge
from support.clients.remote_browser import RemoteBrowser
from support.processes.installed_programs import installed
from support.releases.executable import ARCHIVE, RELEASE_0_4_0, RELEASE_0_5_0, RELEASE_0_6_0, released_archive
from support.servers.drive import EMAIL, Drive
from support.servers.world import ACME, SetupEnvironment

pytestmark = [pytest.mark.executable, pytest.mark.release, pytest.mark.on_disk, pytest.mark.timeout(2700)]

DOTENV = "/var/lib/cloudgrpc/.env"
DATA = "/var/lib/cloudgrpc/cloudgrpc-data"
FRIEND = "bob@example.org"
PAYING_PHONE = "237670000001"
# With the gateway's cache disabled, every download comes from a remote node.
SETTINGS = "--set cluster.heartbeat_s=2 --set cluster.offline_after_s=60 --set cache.size_mb=0"
SIZES = {"empty": 0, "film": 9 << 20, "notes": 700, "shared": 2000, "linked": 3000, "abuse": 4000}
TRASHED_BYTES = 300
PREVIOUS_NOTES_BYTES = 500
VIDEO_BYTES = 5 << 20
RECEIPT_FIELDS = ("paymentId", "status", "amountXaf", "storageBytes", "transactionRef", "completedAt", "receiptNumber")


def content(size_bytes):
    return random.Random(size_bytes).randbytes(size_bytes)


def sha256(size_bytes):
    return hashlib.sha256(content(size_bytes)).hexdigest()


def unpack(archive, machine):
    """Unpack a release archive on a machine, and return the path of its executable."""
    machine.put(f"/srv/{archive.name}", archive.read_bytes())
    machine.sh(f"tar -xzf {archive.name}")
    return f"/srv/{archive.name.removesuffix('.tar.gz')}/cloudgrpc"


class ReleasedDeployment(Drive):
    """A cluster that runs the release at `commit`, sells storage, and has only two nodes, both remote."""

    def __init__(self, world, commit):
        super().__init__(world)
        # File sizes by name. A file's size determines its content.
        self.sizes = {}
        program = unpack(released_archive(commit), self.server)
        flags = world.setup_flags(self.server, is_old_release=True)
        self.server.sh(f"sudo {program} setup {flags} {world.open_campay()} {SETTINGS}")
        self.server.put(f"/srv/{ARCHIVE.name}", ARCHIVE.read_bytes())
        self.boxes = {"home": self.add_remote_machine(), "shop": self.add_remote_machine()}
        for node_id, remote_node in self.boxes.items():
            remote_node.sh(self.invite(node_id, "--line"))
        self.add_customer()
        self.server.sh(f"cloudgrpc admin user add {FRIEND} Bob --no-mail --yes")
        self.alice = RemoteBrowser(world, "alice")
        self.bob = RemoteBrowser(world, "bob")
        self.sign_in()

    def sign_in(self):
        self.alice.sign_in(EMAIL)
        self.bob.sign_in(FRIEND)

    def upload(self, name, size_bytes):
        self.customer.put("/srv/sent", content(size_bytes))
        self.customer.sh(f"{self.curl()} -T sent {self.url(name)}")
        self.sizes[name] = size_bytes

    def wait_for_change_log(self):
        """Wait until the status shows that the nodes have even the most recent changes."""
        now = datetime.now(UTC)
        self.wait(lambda: datetime.fromisoformat(self.status()["backup_made_at"]) >= now)

    def file_id(self, name):
        return self.alice.call("FileService/ResolvePath", path=f"/{name}")["file"]["fileId"]

    def link(self, name):
        return self.alice.call("SharingService/CreateLink", fileId=self.file_id(name))["link"]["url"]

    def fetch(self, url, key=""):
        """Return the HTTP status and the digest of the response body. Without `key`, the request is anonymous."""
        credentials = f"-u {EMAIL}:{key}" if key else ""
        command = f"curl -sS {credentials} -o got -w '%{{http_code}} ' '{url}'; sha256sum got"
        status, digest, _ = self.customer.sh(command).split()
        return int(status), digest

    def buy(self):
        order = {"tierId": "starter", "provider": "mtn_momo", "phoneNumber": PAYING_PHONE}
        payment_id = self.alice.call("PaymentService/InitiatePayment", **order)["paymentId"]
        status = "PaymentService/CheckPaymentStatus"
        self.wait(lambda: self.alice.call(status, paymentId=payment_id)["status"] == "completed")

    def quota_bytes(self):
        return int(self.alice.call("StorageService/GetStorageInfo")["allocatedBytes"])

    def billing_state(self):
        """Return the customer's receipts and quota, and the admin's revenue."""
        payments = self.alice.call("PaymentService/GetPaymentHistory")["payments"]
        receipts = [{key: payment[key] for key in RECEIPT_FIELDS} for payment in payments]
        totals = json.loads(self.server.sh("cloudgrpc admin --payments --json"))["totals"]
        return receipts, self.quota_bytes(), totals.get("revenue", totals.get("revenue_xaf"))


class UpgradeSampleData:
    """Creates one of everything that an upgrade must preserve, and later checks that it all still works."""

    def __init__(self, drive):
        self.drive = drive
        drive.upload("notes", PREVIOUS_NOTES_BYTES)
        for name, size_bytes in SIZES.items():
            drive.upload(name, size_bytes)
        drive.upload("trashed", TRASHED_BYTES)
        self.trashed_id = drive.file_id("trashed")
        drive.customer.sh(f"{drive.curl()} -X DELETE {drive.url('trashed')}")
        del drive.sizes["trashed"]
        self.shared_id = drive.file_id("shared")
        drive.alice.call("FileService/ShareFile", fileId=self.shared_id, shareWithEmail=FRIEND, permission="read")

        self.ended_key = drive.alice.call("AuthService/AddAccessKey", options={"name": "stolen"})["key"]
        drive.server.sh(f"cloudgrpc admin access-key end {EMAIL} stolen --yes")
        self.passkey = Authenticator(EMAIL)
        challenge = parse_challenge(drive.alice.call("AuthService/ListPasskeys")["options"])
        drive.alice.call("AuthService/AddPasskey", passkey=self.passkey.create_credential(challenge))

        self.link = drive.link("linked")
        self.link_to_end = drive.alice.call("SharingService/CreateLink", fileId=self.shared_id)["link"]
        self.is_link_ended = False
        self.link_taken_down = drive.link("abuse")
        drive.server.sh(f"cloudgrpc admin reports take-down {self.link_taken_down} --reason Phishing")

        drive.buy()
        self.books = drive.billing_state()

    def add(self, name):
        """Make a payment, and upload a video with this name and unique content."""
        drive = self.drive
        quota_bytes = drive.quota_bytes()
        drive.buy()
        assert drive.quota_bytes() > quota_bytes
        self.books = drive.billing_state()
        drive.upload(name, VIDEO_BYTES + sum(name.encode()))

    def end_link(self):
        self.drive.alice.call("SharingService/EndLink", linkId=self.link_to_end["linkId"])
        self.is_link_ended = True

    def restore_from_trash(self):
        drive = self.drive
        drive.alice.call("HistoryService/RestoreFile", fileId=self.trashed_id)
        assert drive.fetch(drive.url("trashed"), drive.key) == (200, sha256(TRASHED_BYTES))
        drive.sizes["trashed"] = TRASHED_BYTES

    def check(self):
        self._check_files()
        self._check_credentials()
        self._check_links()
        assert self.drive.billing_state() == self.books

    def _check_files(self):
        drive = self.drive
        drive.check_files()
        for name, size_bytes in drive.sizes.items():
            assert drive.fetch(drive.url(name), drive.key) == (200, sha256(size_bytes)), name
        assert drive.alice.download_sha256(f"/files/{drive.file_id('notes')}/notes?version=1") == sha256(
            PREVIOUS_NOTES_BYTES
        )
        assert [entry["fileId"] for entry in drive.alice.call("HistoryService/ListTrash")["entries"]] == [
            self.trashed_id
        ]
        assert drive.bob.download_sha256(f"/files/{self.shared_id}/shared") == sha256(SIZES["shared"])

    def _check_credentials(self):
        drive = self.drive
        assert drive.fetch(drive.url("first"), self.ended_key)[0] == 401
        phone = RemoteBrowser(drive.world, "phone")
        options = phone.call("AuthService/BeginPasskey")["options"]
        phone.call("AuthService/Login", passkey=self.passkey.sign_challenge(options))
        assert phone.call("AuthService/WhoAmI")["email"] == EMAIL
        phone.call("AuthService/Logout")

    def _check_links(self):
        drive = self.drive
        assert drive.fetch(f"{self.link}?download=1") == (200, sha256(SIZES["linked"]))
        assert drive.fetch(f"{self.link_taken_down}?download=1")[0] == 404
        assert drive.fetch(self.link_to_end["url"])[0] == (404 if self.is_link_ended else 200)
        # The takedown also blocks the same content under another name.
        drive.upload("renamed", SIZES["abuse"])
        with pytest.raises(AssertionError, match="content_taken_down"):
            drive.link("renamed")


@pytest.fixture
def drive(request, tmp_path):
    if not ARCHIVE.exists():
        (pytest.fail if os.environ.get("CI") else pytest.skip)("needs the executable: scripts/build.py --onedir")
    installed("wget")
    with ExitStack() as stack:
        yield ReleasedDeployment(SetupEnvironment(stack, tmp_path), request.param)


def wait_for_versions(drive, gateway, nodes):
    assert drive.status()["version"] == gateway
    for node_id in drive.boxes:
        drive.wait_for_node(node_id, version=nodes, status="online")


def check_upgrade_rejects_malformed_setting(server):
    """Check that the upgrade reports a malformed setting that 0.4.0 ignored, then remove the setting."""
    server.sh(f"cat >> {DOTENV}", 'CLOUDGRPC_SITE_JOIN="closed\n')
    assert "unclosed quote" in server.sh(f"sudo cloudgrpc upgrade {ARCHIVE.name} --yes || true")
    assert server.sh("cloudgrpc --version") == "cloudgrpc 0.4.0\n"
    server.sh(f"sed -i /SITE_JOIN/d {DOTENV}")


def upgrade_server(drive):
    with drive.uploading():
        drive.server.sh(f"sudo cloudgrpc upgrade {ARCHIVE.name} --yes")
    assert drive.status()["version"] == __version__


def upgrade_remote_nodes(drive):
    with drive.uploading():
        output = drive.server.sh("timeout 900 cloudgrpc admin node upgrade --wait --yes")
    assert f"Nodes running {__version__}: 2 of 2" in output
    # A remote node's own program and services are only updated by pasting the invitation command.
    drive.boxes["home"].sh(drive.invite("home", "--line"))
    assert __version__ in drive.boxes["home"].sh("cloudgrpc --version")
    wait_for_versions(drive, gateway=__version__, nodes=__version__)
    # `setup node` joins in the foreground and then starts the service, so "online" may still refer to that first run.
    drive.wait(drive.put)


@pytest.mark.parametrize("drive", [RELEASE_0_4_0], ids=["0.4.0"], indirect=True)
def test_upgrade_from_release_keeps_files_keys_passkeys_takedowns_and_payments(drive):
    belongings = UpgradeSampleData(drive)
    wait_for_versions(drive, gateway="0.4.0", nodes="0.4.0")
    belongings.check()

    check_upgrade_rejects_malformed_setting(drive.server)
    upgrade_server(drive)
    wait_for_versions(drive, gateway=__version__, nodes="0.4.0")
    belongings.check()

    upgrade_remote_nodes(drive)
    belongings.check()

    belongings.restore_from_trash()
    belongings.add("upgraded")
    # This fails if the metadata and the nodes disagree.
    drive.server.sh("cloudgrpc admin check")


def make_recovery_code(server):
    code = json.loads(server.sh("cloudgrpc secrets code --json 2>/dev/null"))["code"]
    server.sh("cloudgrpc secrets confirm", code)
    return code


def lose_server_and_recover(drive, code):
    """Kill the server without a final backup, and recover it from the remote nodes and the recovery code."""
    world = drive.world
    drive.wait_for_change_log()
    world.destroy_server(drive.server)

    drive.server = world.machine(world.rented)
    program = unpack(ARCHIVE, drive.server)
    drive.server.sh("base64 -d > recovery.sealed", drive.boxes["shop"].sh(f"base64 {DATA}/*/recovery.sealed"))
    output = drive.server.sh(f"sudo {program} setup --recover recovery.sealed --yes {ACME}", code)
    assert "was restored to its state on" in output, output
    drive.sign_in()


def check_export(drive, machine, flags="", code=""):
    """Run an export on `machine`, and compare the result with everything the customer has uploaded."""
    machine.sh(f"cloudgrpc export copy --yes {flags}", code)
    lines = machine.sh(f"cd copy/{EMAIL}; sha256sum *").splitlines()
    exported = {name: digest for digest, name in map(str.split, lines)}
    # The server may also have stored an upload whose response was lost.
    expected = {name: hashlib.sha256(name.encode()).hexdigest() for name in {*drive.stored, *drive.names()}}
    expected |= {name: sha256(size_bytes) for name, size_bytes in drive.sizes.items()}
    assert exported == expected


@pytest.mark.parametrize(
    ("drive", "version"),
    [pytest.param(RELEASE_0_6_0, "0.6.0", id="0.6.0"), pytest.param(RELEASE_0_5_0, "0.5.0", id="0.5.0")],
    indirect=["drive"],
)
def test_export_has_all_files_after_upgrade_and_server_loss(drive, version):
    belongings = UpgradeSampleData(drive)
    wait_for_versions(drive, gateway=version, nodes=version)
    belongings.check()

    upgrade_server(drive)
    wait_for_versions(drive, gateway=__version__, nodes=version)
    belongings.check()
    code = make_recovery_code(drive.server)
    upgrade_remote_nodes(drive)
    belongings.add("upgraded")
    belongings.check()
    belongings.end_link()

    lose_server_and_recover(drive, code)
    belongings.check()
    belongings.restore_from_trash()
    belongings.add("recovered")
    drive.server.sh("cloudgrpc admin check")

    check_export(drive, drive.server)
    drive.wait_for_change_log()
    check_export(drive, drive.boxes["home"], f"--from {DATA}", code)
