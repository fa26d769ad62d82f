"""The steps that take a server filled by the last release through an upgrade, its loss and an export.

The tests for `setup` and `serve` each supply an `Installation`, which types the manual's commands for it.
"""

from __future__ import annotations

import hashlib
import json
import random
import re
import subprocess
import time
from abc import ABC, abstractmethod
from datetime import UTC, datetime
from urllib.parse import quote

from botocore.credentials import Credentials

from cloudgrpc import __version__
from support.clients.s3_client import PART, sign
from support.clients.seller_phone import NAIROBI, SENDER, FakeMpesaAccount
from support.files.media_files import DOUALA, jpeg
from support.files.printed_pages import build_pdf
from support.runs.waiting import wait_until

LAST_VERSION = "0.11.0"
PATIENCE_S = 300
PRICE = 1500
PLAN_MB = 10
PLANS = [
    {"tier_id": "extra", "name": "Extra", "storage_mb": PLAN_MB, "price_xaf": PRICE},
    {"tier_id": "year", "name": "Year", "storage_mb": 2, "price_xaf": 600, "days": 360},
    {"tier_id": "month", "name": "Month", "storage_mb": 5, "price_xaf": 500, "days": 30},
]
SHOP_FLAGS = (
    "--set=site.sells=true",
    "--set=site.country=KE",
    "--set=site.currency=KES",
    f"--set=site.time_zone={NAIROBI.key}",
    f"--set=payments.tiers={json.dumps(PLANS)}",
)
PROJECT = "Office/Project"
# No other file has a similar size, so these `find` arguments delete only this one's chunk.
RECORDING = random.Random(1).randbytes(2500 << 10)
DELETE_RECORDING = ("-type", "f", "-size", "+2499k", "-size", "-2600k", "-delete")


class Installation(ABC):
    """A running server that the last release has installed with `SHOP_FLAGS`."""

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
    def lose_recording(self):
        """Apply `DELETE_RECORDING` to every node's disk."""

    @abstractmethod
    def lose_and_recover(self, code):
        """Destroy the server without a final backup, and recover it with the recovery code."""

    @abstractmethod
    def export(self, code):
        """Export from the server and then from a disk. Yield the SHA-256 digests of each export's files, by path."""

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
        self.upload_into(self.find_id(folder) if folder else "", name, content)
        self.files[path] = content

    def upload_into(self, folder_id, name, content):
        target = f"/files?name={quote(name)}&parent={folder_id}"
        options = ("-X", "PUT", "-H", "Content-Type: application/octet-stream", "--data-binary", "@-")
        status, body = self.request(target, *options, body=content)
        assert status in {200, 201}, body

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

    def unshare(self, path, member):
        self.call("SharingService/UnshareFile", fileId=self.find_id(path), sharedWithEmail=member.email)

    def add_device_key(self, name):
        return self.call("AuthService/AddAccessKey", options={"name": name, "forDevice": True})["key"]

    def sync(self, key, method, path, content=b""):
        """Send a request as the desktop app does."""
        url = f"{self._server.url}/remote.php/dav/files/{self.email}/{path}"
        app = ("-u", f"{self.email}:{key}", "-A", "Mozilla/5.0 (Linux) mirall/3.14.0")
        status, body = self._server.request(url, *app, "-X", method, "--data-binary", "@-", body=content)
        assert status == 201, body

    def read_notifications(self, kind):
        return [item["line"] for item in self.call("HistoryService/ListNotices")["notices"] if item["kind"] == kind]

    def search_contents(self, words):
        matches = self.call("FileService/SearchFiles", words=words, inContents=True).get("found", ())
        return [match["path"] for match in matches]


class S3App:
    """A program that uses a person's drive through S3, with a new access key."""

    def __init__(self, server, person, key_name):
        self._server = server
        self._person = person
        added = person.call("AuthService/AddAccessKey", options={"name": key_name})
        self._key = added["key"]
        self._credentials = Credentials(added["s3AccessKeyId"], added["s3SecretAccessKey"])

    def put(self, path, content):
        """Store an object in a new or existing bucket, with metadata that `check` expects."""
        self._call("PUT", path.partition("/")[0])
        self._call("PUT", path, content, {"x-amz-meta-source": "ledger"})
        self._person.files[path] = content

    def send_parts(self, path, *parts):
        """Start a multipart upload, and return a function that completes it."""
        upload_id = re.search(r"<UploadId>(.+?)<", self._call("POST", f"{path}?uploads="))[1]
        listed = ""
        for number, part in enumerate(parts, 1):
            response = self._call("PUT", f"{path}?partNumber={number}&uploadId={upload_id}", part)
            etag = re.search(r"(?i)etag: (\S+)", response)[1]
            listed += f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"

        def complete():
            body = f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>"
            self._call("POST", f"{path}?uploadId={upload_id}", body.encode())
            self._person.files[path] = b"".join(parts)

        return complete

    def check(self, path):
        headers, _, content = self._call("GET", path).partition("\r\n\r\n")
        assert "x-amz-meta-source: ledger" in headers.lower()
        assert content.encode() == self._person.files[path]

    def check_key(self, *, is_valid):
        """Check whether the key works through WebDAV."""
        status, body = self._server.request(f"{self._server.url}/dav/empty", "-u", f":{self._key}")
        assert status == (200 if is_valid else 401), body

    def _call(self, method, path, body=b"", headers=None):
        status, response = self._send(method, path, body, headers)
        assert status == 200, response
        return response

    def _send(self, method, path, body=b"", headers=None):
        """Return the status, and the response with its headers."""
        url = f"{self._server.url}/{path}"
        signed = sign(self._credentials, method, url, headers or {})
        options = ["-i", "-X", method, *(f"-H{name}: {value}" for name, value in signed.items())]
        status, response = self._server.request(url, *options, "--data-binary", "@-", body=body)
        return status, response.decode()


class Shop:
    """A seller's M-Pesa number, and a customer who pays to it."""

    def __init__(self, server, customer):
        self._server = server
        self._customer = customer
        self._mpesa = FakeMpesaAccount(zone=NAIROBI)
        self._free_bytes = self._read_quota_bytes()
        self._receipt_numbers = {}
        self._refunded_ids = set()
        self._unused_ids = set()
        server.run("admin places add M-Pesa 0711000900 --holder Shop --yes")
        self._webhook = server.admin(f"forwarder connect --sender {SENDER} --confirm yes --yes")["url"]

    def pay_with_claim(self, transaction_id):
        payment_id = self._order()
        self._forward_sms(transaction_id)
        self._customer.call("PaymentService/ClaimPayment", paymentId=payment_id, text=transaction_id)
        self._server.run(f"admin payment confirm {transaction_id} --amount {PRICE} --yes")
        self._keep_receipt(transaction_id)

    def pay_by_number(self, transaction_id):
        self._server.run("admin forwarder set --storage-only yes --yes")
        self._order(phoneNumber="0712345111")
        self._forward_sms(transaction_id)
        self._keep_receipt(transaction_id)

    def attach_late_sms_to_refund(self, claimed_id, transaction_id):
        payment_id = self._order()
        self._customer.call("PaymentService/ClaimPayment", paymentId=payment_id, text=claimed_id)
        self._server.run(f"admin payment confirm {claimed_id} --amount {PRICE} --yes")
        self._server.run(f"admin payment refund {payment_id} --reason mistake --yes")
        self._forward_sms(transaction_id)
        self._server.run(f"admin payment attach {payment_id} {transaction_id} --amount {PRICE} --yes")
        self._refunded_ids.add(claimed_id)

    def pay_without_order(self, transaction_id):
        self._forward_sms(transaction_id)
        self._unused_ids.add(transaction_id)
        assert "money_without_order" in self._server.read_status()["warning_codes"]

    def check(self):
        count = len(self._receipt_numbers)
        assert self._read_receipt_numbers() == self._receipt_numbers
        assert self._read_quota_bytes() == self._free_bytes + count * (PLAN_MB << 20)
        unused = self._server.admin("transactions")["unused"]
        assert {item["transaction_id"] for item in unused} == self._unused_ids, unused

    def _order(self, **fields):
        (place,) = self._customer.call("PaymentService/GetStorageTiers")["places"]
        order = {"tierId": "extra", "provider": "transfer", "placeId": place["placeId"], "currency": "KES", **fields}
        return self._customer.call("PaymentService/InitiatePayment", **order)["paymentId"]

    def _forward_sms(self, transaction_id):
        sms = {"from": SENDER, "text": self._mpesa.receive(transaction_id, PRICE), "sentStamp": int(time.time() * 1000)}
        status, body = self._server.request(self._webhook, "--json", json.dumps(sms))
        assert status in {200, 204}, body

    def _keep_receipt(self, transaction_id):
        self._receipt_numbers[transaction_id] = self._read_receipt_numbers()[transaction_id]

    def _read_receipt_numbers(self):
        payments = self._customer.call("PaymentService/GetPaymentHistory")["payments"]
        others = {item["operatorReference"]: item["status"] for item in payments if item["status"] != "completed"}
        assert others == dict.fromkeys(self._refunded_ids, "refunded"), payments
        return {item["operatorReference"]: item["receiptNumber"] for item in payments if item["status"] == "completed"}

    def _read_quota_bytes(self):
        return int(self._customer.call("StorageService/GetStorageInfo")["allocatedBytes"])


class Subscriber:
    """A customer whose plans come from vouchers, and the dates that they were last shown."""

    def __init__(self, server, person):
        self._server = server
        self._person = person
        self.periods = []

    def upgrade_year(self):
        """Buy a larger month, which converts a running year to extra days."""
        for tier in ("year", "month"):
            self._redeem(tier)

    def extend_gift(self):
        """Buy another month of a gift while a year is queued."""
        for tier in ("year", "month --gift", "month"):
            self._redeem(tier)

    def refund_first_month(self):
        """Refund a running month, so that the queued one starts at the refund."""
        first_id, _ = self._redeem("month"), self._redeem("month")
        self._server.run(f"admin payment refund {first_id} --reason mistake --yes")
        self.periods = self._read_periods()

    def check(self):
        assert self._read_periods() == self.periods

    def _redeem(self, tier):
        (voucher,) = self._server.admin(f"voucher add {tier} --yes")
        payment = self._person.call("PaymentService/RedeemVoucher", code=voucher["code"])["payment"]
        self.periods = self._read_periods()
        return payment["paymentId"]

    def _read_periods(self):
        sources = self._person.call("PaymentService/GetStorageTiers")["sources"]
        return [(item["tierName"], item["validFrom"], item["validUntil"]) for item in sources if item.get("validUntil")]


class Team:
    """A team with one manager, and a file in each of its two folders."""

    def __init__(self, server, manager):
        self._manager = manager
        team = manager.call("TeamService/CreateTeam", name="Design")["team"]
        server.run(f"admin quota {team['teamEmail']} 1MB --yes")
        self._folder_ids = {"Design": team["folderId"], "Managers only": team["managersFolderId"]}
        for name, folder_id in self._folder_ids.items():
            manager.upload_into(folder_id, "plan.txt", name.encode())
        self.email = team["teamEmail"]
        self.files = {f"{name}/plan.txt": name.encode() for name in self._folder_ids}

    def check(self):
        assert [team["role"] for team in self._manager.call("TeamService/ListTeams")["teams"]] == ["manager"]
        for name, folder_id in self._folder_ids.items():
            assert self._manager.download_folder(folder_id) == {"plan.txt": name.encode()}


class Office:
    """Four colleagues. Anna owns `PROJECT`, Bob can edit it, Carol can view it, and Dave can view its parent folder.

    Carol and Dave have also joined Anna's Team folder as editors, with an invitation link.
    """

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
        anna.upload("recording.bin", RECORDING)
        anna.upload("broken.pdf", b"%PDF-1.7 and nothing else")
        anna.upload("letter.rtf", rb"{\rtf1\ansi Please return the wheelbarrow.}")
        anna.upload("Noël.jpg", jpeg(position=DOUALA))
        self.bob.upload("empty", b"")

        anna.share(PROJECT, self.bob, "write")
        anna.share(PROJECT, self.carol, "read")
        anna.share("Office", self.dave, "read")
        self._link = anna.call("SharingService/CreateLink", fileId=anna.find_id(PROJECT))["link"]["url"]
        self._tablet_browser = Person(server, "anna", "tablet")
        self._keys = {name: anna.add_device_key(name) for name in ("phone", "tablet")}
        self._devices = {"phone", "tablet", "tablet browser"}
        self.shop = Shop(server, anna)
        self.shop.pay_with_claim("ULTABCQZXA")
        self._subscribers = [Subscriber(server, person) for person in (self.bob, self.carol, self.dave)]

        self._team_id = anna.call("FileService/CreateFolder", folderName="Team")["folderId"]
        invitation = anna.call("SharingService/CreateLink", fileId=self._team_id, options={"access": "join_write"})
        self._invitation_url = invitation["link"]["url"]
        self.join_team()
        self.design = Team(server, anna)
        self._erin = Person(server, "erin")
        self._blocked_email = self._erin.email

    def join_team(self):
        for person in (self.carol, self.dave):
            person.request("/api/SharingService/JoinFolder", "--json", json.dumps({"link": self._invitation_url}))

    def check_team(self, **permissions):
        shares = self.anna.call("SharingService/ListShares", fileId=self._team_id)["shares"]
        assert {item["sharedWithEmail"].partition("@")[0]: item["permission"] for item in shares} == permissions, shares

    def check_invitation_limits(self):
        """Check that the invitation link neither lets Dave rejoin, nor gives Carol edit access again."""
        self.check_team(carol="read")
        (share,) = self.anna.call("SharingService/ListShares", fileId=self._team_id)["shares"]
        self.carol.call("SharingService/UnshareFile", shareToken=share["shareToken"])
        self.join_team()
        self.check_team(carol="read")

    def use_backup_key(self):
        """Leave a file that a backup key has deleted."""
        options = {"name": "restic", "folder": "/restic", "forBackups": True}
        key = self.dave.call("AuthService/AddAccessKey", options=options)["key"]
        for method, expected in (("PUT", 201), ("DELETE", 204)):
            request = ("-u", f":{key}", "-X", method, "--data-binary", "@-")
            status, body = self._server.request(f"{self._server.url}/dav/pack", *request, body=b"pruned")
            assert status == expected, body

    def use_s3(self):
        """Leave two objects, an unfinished upload and a revoked key. Return the app in use and the revoked one."""
        app, stolen = (S3App(self._server, self.bob, name) for name in ("accounts", "stolen"))
        app.put("ledgers/2026.csv", b"cement,1500")
        app.send_parts("ledgers/scans.bin", random.Random(2).randbytes(PART), b"the last part")()
        app.send_parts("ledgers/unfinished.bin", b"the first part")
        stolen.check("ledgers/2026.csv")
        self.bob.call("AuthService/EndAccessKey", keyId="stolen")
        return app, stolen

    def change_address(self):
        """Move Erin to a new address, while Anna has blocked her and Bob is waiting for her to accept a share."""
        old_email = self._blocked_email
        self.anna.call("SharingService/AnswerShares", ownerEmail=old_email, answer="block")
        file_id = self.bob.find_id("empty")
        self.bob.call("FileService/ShareFile", fileId=file_id, shareWithEmail=old_email)
        self._erin.email = "moved@example.org"
        self._server.run(f"admin user rename {old_email} --email {self._erin.email} --yes")
        assert self.anna.call("SharingService/ListBlocked")["emails"] == [old_email]
        (share,) = self.bob.call("SharingService/ListShares", fileId=file_id)["shares"]
        assert share["sharedWithEmail"] == old_email

    def check_block(self):
        """Check that the block lists the address that Anna typed, and doesn't reveal Erin's new one."""
        assert self.anna.call("SharingService/ListBlocked")["emails"] == [self._blocked_email]

    def change_access_and_pay(self):
        """Make payments, refunds and revocations of each kind."""
        self._sign_out_tablet()
        self.shop.pay_by_number("ULTABCQZXB")
        self.shop.attach_late_sms_to_refund("X4HEY21MH8K", "ULTABCQZXC")
        self.shop.pay_without_order("ULTABCQZXD")
        bob, carol, dave = self._subscribers
        bob.upgrade_year()
        carol.extend_gift()
        assert carol.periods[-1][0] == "Year"
        dave.refund_first_month()
        self.anna.share("Team", self.carol, "read")
        self.anna.unshare("Team", self.dave)

        # A member who syncs a computer gets a deadline in the transfer's notification.
        self.carol.sync(self.carol.add_device_key("desktop"), "MKCOL", "Drafts")
        self.transfer_project()
        assert "unsynced" in self.carol.read_notifications("shared_folder_transferred")[0]
        for member in (self.anna, self.carol):
            self.bob.unshare("Project", member)
        self.bob.upload("Project/minutes.txt", b"written after the transfer")

    def sign_in(self):
        for person in self.people:
            person.sign_in()

    def _sign_out_tablet(self):
        self.anna.call("AuthService/EndSession", others=True)
        self.anna.call("AuthService/EndAccessKey", keyId="tablet")
        self._devices = {"phone"}

    def _transfer_to_bob(self, folder_id):
        offer = self.anna.call("SharingService/OfferFolder", folderId=folder_id, recipientEmail=self.bob.email)["offer"]
        self.bob.call("SharingService/AnswerFolderOffer", offerId=offer["offerId"], answer="accept")

    def transfer_archive(self):
        """Give Bob an empty folder, and return its former ID."""
        folder_id = self.anna.call("FileService/CreateFolder", folderName="Archive")["folderId"]
        self.anna.share("Archive", self.bob, "write")
        self._transfer_to_bob(folder_id)
        return folder_id

    def check_bookmark(self, former_id, path):
        bookmark = self.bob.call("SharingService/FindTransferredFolder", folderId=former_id, path="/")
        assert bookmark.get("ownPath") == path, bookmark

    def transfer_project(self):
        self._transfer_to_bob(self.anna.find_id(PROJECT))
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
            person.call("HistoryService/ListNotices")
            person.call("HistoryService/ListHistory")
        assert self.anna.download(self.anna.find_id("notes.txt"), "?version=1") == b"first draft"
        self.shop.check()
        self.design.check()
        for subscriber in self._subscribers:
            subscriber.check()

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
    office.wait_for_search()
    office.check(LAST_VERSION)
    assert office.list_readers(office.anna, PROJECT) == ["anna", "bob", "carol", "dave", "link"]
    project_id = office.anna.find_id(PROJECT)
    archive_id = office.transfer_archive()
    office.use_backup_key()
    old_app, revoked_app = office.use_s3()
    office.change_address()
    office.change_access_and_pay()
    server.run("admin site set --blocked-domains spam.example --yes")
    assert office.list_readers(office.bob, "Project") == ["bob", "link"]

    server.upgrade()
    _check_nothing_lost(office)
    old_app.check("ledgers/2026.csv")
    revoked_app.check_key(is_valid=False)
    office.shop.pay_with_claim("ULTABCQZXE")
    _repair_recording(server, office)
    app = S3App(server, office.anna, "reports")
    app.put("reports/january.csv", b"written before the loss")
    _lose_and_recover(server, office, code)
    app.check("reports/january.csv")
    old_app.check("ledgers/2026.csv")
    revoked_app.check_key(is_valid=False)
    office.wait_for_search()
    office.check_bookmark(project_id, "/Project")
    office.check_bookmark(archive_id, "/Archive")

    _wait_for_change_log(server)
    owners = [*office.people, office.design]
    files = {f"{owner.email}/{path}": content for owner in owners for path, content in owner.files.items()}
    from_server, from_disk = server.export(code)
    _check_files(from_server, files)
    _check_files(from_disk, files)


def _check_files(digests, files):
    differences = digests.items() ^ hash_files(files).items()
    assert not differences, differences


def _repair_recording(server, office):
    anna = office.anna
    server.lose_recording()
    server.run("admin check", may_fail=True)
    assert anna.call("FileService/ResolvePath", path="/recording.bin")["file"].get("isDamaged")
    anna.upload("spare.bin", RECORDING)
    _check_nothing_lost(office)


def _check_nothing_lost(office):
    office.check(__version__)
    office.check_invitation_limits()
    office.check_block()
    assert office.list_readers(office.bob, "Project") == ["bob", "link"]


def _lose_and_recover(server, office, code):
    office.anna.upload("last.txt", b"written just before the loss")
    _wait_for_change_log(server)
    server.lose_and_recover(code)
    office.sign_in()
    office.anna.upload("new.txt", b"written after the recovery")
    _check_nothing_lost(office)
    server.run("admin check")


def _wait_for_change_log(server):
    now = datetime.now(UTC)

    def is_on_nodes():
        made_at = server.read_status()["backup_made_at"]
        return made_at and datetime.fromisoformat(made_at) >= now

    server.wait(is_on_nodes)
