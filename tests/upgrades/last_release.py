"""The steps that take a server filled by 0.7.0 through an upgrade, a rollback, another upgrade, its loss and an export.

The tests for `setup` and `serve` each supply an `Installation`, which types the manual's commands for it.
"""

from __future__ import annotations

import hashlib
import json
import random
import subprocess
import time
from abc import ABC, abstractmethod
from datetime import UTC, datetime
from urllib.parse import quote

from cloudgrpc import __version__
from support.clients.seller_phone import NAIROBI, SENDER, FakeMpesaAccount
from support.media_files import DOUALA, jpeg
from support.printed_pages import build_pdf
from support.waiting import wait_until

PATIENCE_S = 300
PRICE = 1500
PLAN_MB = 10
PLANS = [{"tier_id": "extra", "name": "Extra", "storage_mb": PLAN_MB, "price_xaf": PRICE}]
SHOP_FLAGS = (
    "--set=site.sells=true",
    "--set=site.country=KE",
    "--set=site.currency=KES",
    f"--set=site.time_zone={NAIROBI.key}",
    f"--set=payments.tiers={json.dumps(PLANS)}",
)
# A setting that 0.7.0 rejects.
SEARCH_OFF = "\n[search]\ncontents = false\n"
PROJECT = "Office/Project"


class Installation(ABC):
    """A running server that 0.7.0 has installed with `SHOP_FLAGS`."""

    url: str
    # The command prefix that runs a program on the users' machine, and a folder there.
    client_prefix: list[str]
    client_folder: str

    @abstractmethod
    def run(self, line, typed="", *, may_fail=False):
        """Run a `cloudgrpc` command, and return its standard output."""

    @abstractmethod
    def logs(self):
        """Return the end of the server's logs."""

    @abstractmethod
    def upgrade(self):
        """Upgrade to the working tree."""

    @abstractmethod
    def roll_back(self):
        """Add `SEARCH_OFF` to the settings, and then go back to 0.7.0."""

    @abstractmethod
    def lose_and_recover(self, code):
        """Destroy the server without a final backup, and recover it with the recovery code."""

    @abstractmethod
    def export(self, code):
        """Export from the server and then from a disk. Yield the SHA-256 digests of each export's files, by path."""

    def recover_files(self):
        """Bring back the files that the rollback left on the nodes."""
        self.run("admin recover-files --yes")

    def admin(self, line):
        return json.loads(self.run(f"admin {line} --json"))

    def read_status(self):
        # The exit code isn't 0 while copies are missing.
        return json.loads(self.run("admin --status --json", may_fail=True))

    def wait(self, condition):
        return wait_until(lambda: condition() or time.sleep(2), seconds=PATIENCE_S, describe=self.logs)

    def request(self, url, *options, body=b""):
        """Send a request from the users' machine, and return the status and the body."""
        command = [*self.client_prefix, "curl", "-sS", "--noproxy", "*", "-w", "%{http_code}", *options, url]
        output = subprocess.check_output(command, input=body, timeout=PATIENCE_S)
        return int(output[-3:]), output[:-3]


class Person:
    """A user and their browser. `files` is the content that their drive must have, by path."""

    def __init__(self, server, name, device="laptop"):
        self.email = f"{name}@example.org"
        self.files = {}
        self._server = server
        self._cookies = f"{server.client_folder}/{name}-{device}.cookies"
        self.sign_in()

    def sign_in(self):
        link = self._server.admin(f"sign-in-link {self.email}")["url"]
        token = self.call("AuthService/VerifyOTP", email=self.email, otp=link)["verificationToken"]
        self.call("AuthService/Login", email=self.email, verificationToken=token)

    def request(self, path, *options, body=b""):
        browser = ("-b", self._cookies, "-c", self._cookies, "-H", f"Origin: {self._server.url}")
        return self._server.request(self._server.url + path, *browser, *options, body=body)

    def call(self, method, **fields):
        status, body = self.request(f"/api/{method}", "--json", json.dumps(fields))
        assert status == 200, (method, body)
        return json.loads(body)

    def find_id(self, path):
        entry = self.call("FileService/ResolvePath", path=f"/{path}")
        return entry["file"]["fileId"] if "file" in entry else entry["folder"]["folderId"]

    def upload(self, path, content):
        folder, _, name = path.rpartition("/")
        target = f"/files?name={quote(name)}&parent={self.find_id(folder) if folder else ''}"
        options = ("-X", "PUT", "-H", "Content-Type: application/octet-stream", "--data-binary", "@-")
        status, body = self.request(target, *options, body=content)
        assert status in {200, 201}, body
        self.files[path] = content

    def download(self, file_id, query=""):
        """Return a file's content, or None if this person has no access to it."""
        status, body = self.request(f"/files/{file_id}/file{query}")
        assert status in {200, 404}, body
        return body if status == 200 else None

    def download_folder(self, folder_id="", prefix=""):
        listing = self.call("FileService/ListFiles", folderId=folder_id)
        files = {prefix + file["filename"]: self.download(file["fileId"]) for file in listing.get("files", ())}
        for folder in listing.get("folders", ()):
            files |= self.download_folder(folder["folderId"], f"{prefix}{folder['folderName']}/")
        return files

    def share(self, path, member, permission):
        entry_id = self.find_id(path)
        self.call("FileService/ShareFile", fileId=entry_id, shareWithEmail=member.email, permission=permission)
        member.call("SharingService/AnswerShares", ownerEmail=self.email, answer="accept")

    def search_contents(self, words):
        matches = self.call("FileService/SearchFiles", words=words, inContents=True).get("found", ())
        return [match["path"] for match in matches]


class Shop:
    """A seller's M-Pesa number, and a customer who pays to it."""

    def __init__(self, server, customer):
        self._server = server
        self._customer = customer
        self._mpesa = FakeMpesaAccount(zone=NAIROBI)
        self._free_bytes = self._read_quota_bytes()
        self._receipt_numbers = {}
        server.run("admin places add M-Pesa 0711000900 --holder Shop --yes")
        self._webhook = server.admin(f"forwarder connect --sender {SENDER} --confirm yes --yes")["url"]

    def pay_with_claim(self, transaction_id):
        payment_id = self._order_and_pay(transaction_id)
        self._customer.call("PaymentService/ClaimPayment", paymentId=payment_id, text=transaction_id)
        self._server.run(f"admin payment confirm {transaction_id} --amount {PRICE} --yes")
        self._keep_receipt(transaction_id)

    def pay_by_number(self, transaction_id):
        self._server.run("admin forwarder set --storage-only yes --yes")
        self._order_and_pay(transaction_id, phoneNumber="0712345111")
        self._keep_receipt(transaction_id)

    def check(self):
        count = len(self._receipt_numbers)
        assert self._read_receipt_numbers() == self._receipt_numbers
        assert self._read_quota_bytes() == self._free_bytes + count * (PLAN_MB << 20)

    def _order_and_pay(self, transaction_id, **fields):
        (place,) = self._customer.call("PaymentService/GetStorageTiers")["places"]
        order = {"tierId": "extra", "provider": "transfer", "placeId": place["placeId"], "currency": "KES", **fields}
        payment_id = self._customer.call("PaymentService/InitiatePayment", **order)["paymentId"]
        sms = {"from": SENDER, "text": self._mpesa.receive(transaction_id, PRICE), "sentStamp": int(time.time() * 1000)}
        status, body = self._server.request(self._webhook, "--json", json.dumps(sms))
        assert status in {200, 204}, body
        return payment_id

    def _keep_receipt(self, transaction_id):
        self._receipt_numbers[transaction_id] = self._read_receipt_numbers()[transaction_id]

    def _read_receipt_numbers(self):
        payments = self._customer.call("PaymentService/GetPaymentHistory")["payments"]
        assert {payment["status"] for payment in payments} == {"completed"}, payments
        return {payment["operatorReference"]: payment["receiptNumber"] for payment in payments}

    def _read_quota_bytes(self):
        return int(self._customer.call("StorageService/GetStorageInfo")["allocatedBytes"])


class Office:
    """Four colleagues. Anna owns `PROJECT`, Bob can edit it, Carol can view it, and Dave can view its parent folder."""

    def __init__(self, server):
        self._server = server
        self.people = [Person(server, name) for name in ("anna", "bob", "carol", "dave")]
        self.anna, self.bob, self.carol, self.dave = self.people
        anna = self.anna
        office_id = anna.call("FileService/CreateFolder", folderName="Office")["folderId"]
        anna.call("FileService/CreateFolder", folderName="Project", parentFolderId=office_id)
        anna.upload(f"{PROJECT}/budget.txt", b"cement")
        anna.upload("lease.pdf", build_pdf(["The tenant rents the warehouse for three years."]))
        anna.upload("notes.txt", b"first draft")
        anna.upload("notes.txt", b"second draft")
        anna.upload("film.bin", random.Random(0).randbytes(6 << 20))
        anna.upload("Noël.jpg", jpeg(position=DOUALA))
        self.bob.upload("empty", b"")

        anna.share(PROJECT, self.bob, "write")
        anna.share(PROJECT, self.carol, "read")
        anna.share("Office", self.dave, "read")
        self._link = anna.call("SharingService/CreateLink", fileId=anna.find_id(PROJECT))["link"]["url"]
        self._tablet_browser = Person(server, "anna", "tablet")
        self._keys = {
            name: anna.call("AuthService/AddAccessKey", options={"name": name, "forDevice": True})["key"]
            for name in ("phone", "tablet")
        }
        self._devices = {"phone", "tablet", "tablet browser"}
        self.shop = Shop(server, anna)

    def sign_in(self):
        for person in self.people:
            person.sign_in()

    def sign_out_tablet(self):
        self.anna.call("AuthService/EndSession", others=True)
        self.anna.call("AuthService/EndAccessKey", keyId="tablet")
        self._devices = {"phone"}

    def transfer_project(self):
        folder_id = self.anna.find_id(PROJECT)
        offer = self.anna.call("SharingService/OfferFolder", folderId=folder_id, recipientEmail=self.bob.email)["offer"]
        self.bob.call("SharingService/AnswerFolderOffer", offerId=offer["offerId"], answer="accept")
        self.bob.files["Project/budget.txt"] = self.anna.files.pop(f"{PROJECT}/budget.txt")

    def list_readers(self, owner, folder):
        """Return who can read the project's budget, including "link" if its public link works."""
        file_id = owner.find_id(f"{folder}/budget.txt")
        readers = [person.email.partition("@")[0] for person in self.people if person.download(file_id)]
        status, _ = self._server.request(self._link)
        return [*readers, "link"] if status == 200 else readers

    def check(self, version):
        assert self._server.read_status()["version"] == version
        for person in self.people:
            _check_files(hash_files(person.download_folder()), person.files)
        assert self.anna.download(self.anna.find_id("notes.txt"), "?version=1") == b"first draft"
        self.shop.check()

        url = f"{self._server.url}/dav/notes.txt"
        responses = {
            name: self._server.request(url, "-u", f"{self.anna.email}:{key}") for name, key in self._keys.items()
        }
        responses["tablet browser"] = self._tablet_browser.request("/api/AuthService/WhoAmI", "--json", "{}")
        for name, (status, body) in responses.items():
            assert status == (200 if name in self._devices else 401), (name, body)

    def wait_for_search(self):
        self._server.wait(lambda: self.anna.search_contents("warehouse") == ["/lease.pdf"])


def hash_files(files):
    return {path: hashlib.sha256(content).hexdigest() for path, content in files.items()}


def run_scenario(server):
    code = json.loads(server.run("secrets code --json"))["code"]
    server.run("secrets confirm", code)
    office = Office(server)
    office.shop.pay_with_claim("ULTABCQZXA")
    office.check("0.7.0")
    assert office.list_readers(office.anna, PROJECT) == ["anna", "bob", "carol", "dave", "link"]

    _upgrade_and_make_changes(server, office)
    lost_files = _roll_back(server, office)
    _upgrade_again(server, office, lost_files)
    _lose_and_recover(server, office, code)

    _wait_for_change_log(server)
    files = {f"{person.email}/{path}": content for person in office.people for path, content in person.files.items()}
    from_server, from_disk = server.export(code)
    _check_files(from_server, files)
    _check_files(from_disk, files)


def _check_files(digests, files):
    differences = digests.items() ^ hash_files(files).items()
    assert not differences, differences


def _upgrade_and_make_changes(server, office):
    server.upgrade()
    office.check(__version__)
    office.wait_for_search()

    bob = office.bob
    office.sign_out_tablet()
    office.shop.pay_by_number("ULTABCQZXB")
    office.transfer_project()
    for member in (office.anna, office.carol):
        bob.call("SharingService/UnshareFile", fileId=bob.find_id("Project"), sharedWithEmail=member.email)
    bob.upload("Project/minutes.txt", b"written after the upgrade")
    office.check(__version__)
    assert office.list_readers(bob, "Project") == ["bob", "link"]


def _roll_back(server, office):
    """Check what the manual says about a rollback, and return the files that Bob loses."""
    anna, bob = office.anna, office.bob
    server.roll_back()
    office.sign_in()
    lost_files = {path: bob.files.pop(path) for path in ("Project/budget.txt", "Project/minutes.txt")}
    anna.files[f"{PROJECT}/budget.txt"] = lost_files["Project/budget.txt"]
    office.check("0.7.0")

    # Carol stays out, but Anna owns the folder again. Dave's share of its parent never ended, so Anna is warned.
    readers = office.list_readers(anna, PROJECT)
    assert readers == ["anna", "bob", "dave"], readers
    notifications = anna.call("HistoryService/ListNotices")["notices"]
    assert any(item["kind"] == "shared_again" and "/Office" in item["line"] for item in notifications), notifications

    anna.upload("invoice.txt", b"written after the rollback")
    office.shop.pay_with_claim("ULTABCQZXC")
    return lost_files


def _upgrade_again(server, office, lost_files):
    server.upgrade()
    server.wait(lambda: "timeline_abandoned" in server.read_status()["warning_codes"])
    server.recover_files()
    office.bob.files |= {f"Recovered/{path}": content for path, content in lost_files.items()}
    office.transfer_project()
    office.check(__version__)


def _lose_and_recover(server, office, code):
    office.anna.upload("last.txt", b"written just before the loss")
    _wait_for_change_log(server)
    server.lose_and_recover(code)
    office.sign_in()
    office.anna.upload("new.txt", b"written after the recovery")
    office.check(__version__)
    assert office.list_readers(office.bob, "Project") == ["anna", "bob"]
    office.wait_for_search()
    server.run("admin check")


def _wait_for_change_log(server):
    now = datetime.now(UTC)

    def is_on_nodes():
        made_at = server.read_status()["backup_made_at"]
        return made_at and datetime.fromisoformat(made_at) >= now

    server.wait(is_on_nodes)
