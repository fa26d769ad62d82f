"""Writes the archives of old data. Each is a snapshot of a cluster run by a version with an older schema.

    NNNN_name.sqlite.tar.gz      data/           the data folder: metadata.sqlite3, node storage, secrets
                                 truth.json      the user data that the cluster is expected to contain
                                 metadata.backup the file from `admin backup`
    NNNN_name.postgres.tar.gz    data/           the same, without metadata.sqlite3
                                 database.sql    the database, dumped by pg_dump
                                 truth.json, metadata.backup
    VERSION.sqlite.tar.gz        a release whose schema's archive has no backups (use `--name VERSION`)

The backup file and the nodes' full backup are taken before the last payments and the cases in `revocations.py`, so only
the database and the nodes' change log have those. Archives before 0034_s3 have none of this. From 0048_teams, the
archives also have the data in `office.py`, and the server was first installed with 0.10.0.

Before you add a release's first migration, take a snapshot of the data that the last release produces. Check it out
next to this one. The current test harness then runs it and fills a cluster on each database engine:

    git worktree add --detach /tmp/before COMMIT            the last release
    .venv/bin/python tests/upgrades/make.py /tmp/before     writes both archives in a few minutes
    git worktree remove /tmp/before

The old version runs from its own checkout, using this checkout's Python packages. Features that it doesn't
have yet are skipped (see `FEATURE_MIGRATIONS`). Add a new migration's features here, so that the next archive includes
them.
"""

from __future__ import annotations

import argparse
import contextlib
import hashlib
import io
import json
import os
import random
import subprocess
import sys
import tarfile
import tempfile
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent), str(HERE.parents[1])]

from cloudgrpc.pb import cloud_storage_pb2 as pb  # noqa: E402 - found by the line above
from support.clients.admin_cli import admin_args, admin_key  # noqa: E402
from support.clients.direct_client import upload_with_checksum  # noqa: E402
from support.clients.file_transfers import digest  # noqa: E402
from support.clusters.cluster import LocalCluster  # noqa: E402
from support.processes.program import free_port  # noqa: E402
from support.releases.earlier_releases import check_out  # noqa: E402
from support.releases.executable import RELEASE_0_10_0  # noqa: E402
from support.runs.reaper import Reaper  # noqa: E402
from support.servers.campay_sandbox import SandboxServer  # noqa: E402
from support.servers.oidc_providers import FakeProvider, OidcProvider  # noqa: E402
from support.servers.postgres import Database, Postgres, wheel_install  # noqa: E402
from upgrades import office, revocations  # noqa: E402
from upgrades.saved_archives import BACKUP_FILE, list_periods  # noqa: E402

if TYPE_CHECKING:
    from support.clients.grpc_user import GrpcUser

# The features that `fill` uses, each with the number of the migration that introduced it.
FEATURE_MIGRATIONS = {
    "versions": 1,
    "closing": 2,
    "drive": 3,
    "payments": 4,
    "operators": 5,
    "sealing": 6,
    "attributes": 10,
    "links": 11,
    "access_keys": 13,
    "node_backups": 17,
    "plans": 17,
    "journal": 18,
    "change_log": 21,
    "direct_uploads": 34,
    "office": 48,
}
PUBLIC_URL = "https://drive.example.org"
TIERS = [
    {"tier_id": "starter", "name": "Starter", "storage_mb": 250, "price_xaf": 500},
    {"tier_id": "basic", "name": "Basic", "storage_mb": 512, "price_xaf": 900},
    {"tier_id": "premium", "name": "Premium", "storage_mb": 2048, "price_xaf": 2500},
    {"tier_id": "year", "name": "Year", "storage_mb": 2, "price_xaf": 600, "days": 360},
    {"tier_id": "month", "name": "Month", "storage_mb": 5, "price_xaf": 500, "days": 30},
]
CHUNK = 4 << 20
YEARS_S = 50 * 365 * 86400
# Keep uploads, trash and closed accounts for 50 years, so that they still exist whenever the tests are run.
LONG_RETENTION: dict[str, Any] = {
    "drive_upload_days": 50 * 365,
    "drive_trash_days": 50 * 365,
    "upkeep_closed_account_s": YEARS_S,
}
# The gateway rejects the payment sandbox on PostgreSQL, which is used in production, and only lets files of several
# megabytes be uploaded directly. This launcher disables only those two checks.
LAUNCHER = """
import importlib
import sys
from cloudgrpc import cli
gateway = importlib.import_module(cli.MODULES["gateway"])  # each version has its own place for it
gateway._check_campay = lambda config: None
if hasattr(gateway, "payment_sandbox"):
    gateway.payment_sandbox.check = lambda *_, **__: None
for name in [name for name in sys.modules if name.endswith(".actions.transfers.direct_uploads")]:
    sys.modules[name].DIRECT_THRESHOLD_BYTES = 0
cli.main()
"""


class OldCluster(LocalCluster):
    """A cluster that runs the version in another checkout, omitting any settings that version doesn't support."""

    def __init__(self, checkout: Path, folder: Path, database: Database | None, **settings: object) -> None:
        super().__init__(folder, nodes=2, capacity_gb=2, database=database, **settings)
        self.use_release(checkout)

    def use_release(self, checkout: Path) -> None:
        self.checkout = checkout
        self.known = _supported_settings(checkout)

    def environment(self, **settings: object) -> dict[str, str]:
        variables = super().environment(**settings)
        names = {"web_port", *self.settings, *settings}
        unknown = {f"CLOUDGRPC_{key.upper()}" for key in names if key not in self.known}
        return {key: value for key, value in variables.items() if key not in unknown}


def make_archive(checkout: Path, database: Database | None, name: str) -> None:
    step = max(checkout.glob("cloudgrpc/**/meta/migrations/[0-9]*.py")).stem
    number = int(step[:4])
    with (
        tempfile.TemporaryDirectory() as folder,
        SandboxServer() as campay,
        FakeProvider(PUBLIC_URL, Path(folder)) as provider,
    ):
        settings = {**LONG_RETENTION, **campay.variables(), **provider.settings(), "web_port": free_port()}
        settings["upkeep_backup_s"] = 3600
        # A reachable server only lets its admins pay in the sandbox.
        settings["alerts_emails"] = json.dumps(["alice@example.org"])
        if number >= FEATURE_MIGRATIONS["plans"]:
            settings["payments_tiers"] = json.dumps(TIERS)
        cluster = OldCluster(checkout, Path(folder), database, **settings)
        try:
            launcher = None
            if database or number >= FEATURE_MIGRATIONS["direct_uploads"]:
                launcher = Path(folder) / "launcher.py"
                launcher.write_text(LAUNCHER)
            has_office = number >= FEATURE_MIGRATIONS["office"]
            if has_office:
                # Later releases can't create a kept item with several versions, but they still have those from before.
                cluster.use_release(check_out(RELEASE_0_10_0, Path(folder) / "0.10.0"))
                _start(cluster, launcher)
                office.replace_with_backup_key(office.enroll(cluster, office.KIM), "index")
                _stop(cluster)
                cluster.use_release(checkout)
            _start(cluster, launcher)
            expected = fill(cluster, number)
            if has_office:
                expected["office"] = office.fill(cluster)
            expected |= back_up_and_revoke(cluster, number, provider)
            if has_office:
                office.add_later_changes(cluster, expected["office"])
            _stop(cluster)
        except BaseException:
            print(cluster.tail())
            raise
        finally:
            cluster.close()
        path = HERE / f"{name or step}.{'postgres' if database else 'sqlite'}.tar.gz"
        truth = {"step": step, "made_at_s": time.time(), **expected}
        _pack(path, Path(folder), truth, dump_database(database) if database else b"")
        print(f"{path.name}: {path.stat().st_size >> 10} KiB", flush=True)


def _start(cluster: OldCluster, launcher: Path | None) -> None:
    cluster.start_gateway(launcher)
    for node in ("node1", "node2"):
        cluster.start_node(node)


def _stop(cluster: OldCluster) -> None:
    # The gateway stops first, because it sends the end of its change log to the nodes.
    for program in cluster.programs.values():
        program.stop()


def back_up_and_revoke(cluster: OldCluster, step: int, provider: OidcProvider) -> dict[str, Any]:
    """Take both kinds of backup, and then make the changes that a recovery must keep."""
    has = {feature: since <= step for feature, since in FEATURE_MIGRATIONS.items()}
    owner, member = cluster.enroll("owner@example.org"), cluster.enroll("member@example.org")
    scene = revocations.Scene(cluster, owner, member, provider)
    cases = {case.name: case.run(scene) for case in revocations.CASES if case.since <= step}
    expected: dict[str, Any] = {"revoked": {name: next(case) for name, case in cases.items()}}
    if has["plans"]:
        # The first month is an upgrade, which converts the year.
        _, first_month_id, _ = (_redeem_voucher(scene, tier) for tier in ("year", "month", "month"))
        expected["periods_in_backup"] = list_periods(member)

    _run_admin(cluster, "backup", str(cluster.folder / BACKUP_FILE))
    if has["node_backups"]:
        _run_admin(cluster, "backups", "--now")

    for case in cases.values():
        next(case, None)
    if has["plans"]:
        scene.call_as_admin("RefundPayment", payment_id=first_month_id, reason="a mistake")
        _redeem_voucher(scene, "year")
        expected["periods"] = list_periods(member)
    if has["journal"] and not has["change_log"]:
        # These releases write their journal during maintenance, and offer no way to wait for it.
        time.sleep(15)
    return expected


def _redeem_voucher(scene: revocations.Scene, tier: str) -> str:
    (voucher,) = scene.call_as_admin("CreateVouchers", tier_id=tier, count=1).vouchers
    request = pb.RedeemVoucherRequest(session_token=scene.member.token, code=voucher.code)
    return scene.cluster.payments.RedeemVoucher(request).payment.payment_id


def _run_admin(cluster: OldCluster, *words: str) -> None:
    """Run the old version's own admin command."""
    command = [sys.executable, "-m", "cloudgrpc", *admin_args(cluster, *words)]
    subprocess.run(command, env=cluster.environment(), cwd=cluster.logs, check=True)


def fill(cluster: OldCluster, step: int) -> dict[str, Any]:
    """Create users and their data. Return the data that the cluster must still have after an upgrade."""
    has = {feature: since <= step for feature, since in FEATURE_MIGRATIONS.items()}
    alice, bob = cluster.enroll("alice@example.org", "Alice Ngo"), cluster.enroll("bob@example.org", "Bob Tabi")
    expected: dict[str, Any] = {"people": [alice.email, bob.email], "files": {}}
    folder = alice.mkdir("photos")
    inner = alice.mkdir("2026 \u2013 été", folder)
    files = expected["files"]
    for name, size, parent_id, path in [
        ("empty.txt", 0, "", "/empty.txt"),
        ("letter.txt", 100, "", "/letter.txt"),
        ("beach.jpg", 9_000, inner, "/photos/2026 \u2013 été/beach.jpg"),
        ("café \U0001f40d.bin", 3_000, folder, "/photos/café \U0001f40d.bin"),
    ]:
        files[path] = _upload(alice, name, size, parent_id, seed=path)
    _upload(alice, "notes.txt", 500, "", seed="notes 1")
    files["/notes.txt"] = _upload(alice, "notes.txt", 700, "", seed="notes 2")
    if has["direct_uploads"]:
        content = _random_bytes("direct", 5_000)
        upload_with_checksum(alice, "direct.bin", content, digest(content))
        files["/direct.bin"] = hashlib.sha256(content).hexdigest()
    trashed = alice.upload("old.txt", _random_bytes("old", 300))
    alice.delete(trashed.file_id)
    expected["trash"] = ["old.txt"]
    gone = alice.upload("gone.txt", _random_bytes("gone", 300))
    alice.delete(gone.file_id, permanent=True)
    if has["closing"]:
        carol = cluster.enroll("carol@example.org", "Carol")
        _upload(carol, "hers.txt", 200, "", seed="hers")
        cluster.auth.CloseAccount(
            pb.CloseAccountRequest(session_token=carol.token, verification_token=cluster.verify_email(carol.email))
        )
        expected["closed"] = carol.email
    if has["drive"]:
        expected |= _add_shares_and_upload(cluster, alice, bob, folder)
    if has["attributes"]:
        expected["attributes"] = {"modified_ns": -1, "mode": 0o600}
        letter = alice.resolve("/letter.txt").file.file_id
        cluster.files.SetAttributes(
            pb.SetAttributesRequest(session_token=alice.token, file_id=letter, attributes=expected["attributes"])
        )
    if has["links"]:
        expected["links"] = [alice.link(folder).link_id]
    if has["access_keys"]:
        expected["access_key"] = alice.add_key(folder="/photos").key
    if has["payments"]:
        expected["payments"] = _make_payments(cluster, alice)
    if has["operators"]:
        expected |= _run_admin_actions(cluster)
    expected["used_bytes"] = alice.storage().used_bytes
    expected["quota_bytes"] = alice.storage().allocated_bytes
    return expected


def _add_shares_and_upload(cluster: OldCluster, alice: GrpcUser, bob: GrpcUser, folder: str) -> dict[str, Any]:
    alice.share(folder, bob.email, "read")
    alice.share(alice.resolve("/letter.txt").file.file_id, "nobody-yet@example.org", "write")
    upload_id = alice.begin("unfinished.bin", CHUNK + 1000)
    pieces = [
        pb.PutChunksRequest(header=pb.PutChunksHeader(session_token=alice.token, upload_id=upload_id, first=1, count=1))
    ]
    pieces.append(pb.PutChunksRequest(chunk_data=_random_bytes("unfinished", 1000)))
    cluster.uploads.PutChunks(iter(pieces))
    return {"shared_with": bob.email, "shared": "photos", "unfinished": "unfinished.bin"}


def _make_payments(cluster: OldCluster, alice: GrpcUser) -> list[str]:
    """Make one completed, one failed and one pending payment. Return Alice's payment statuses, newest first."""
    for phone, tier, final_status in [
        ("237670000001", "starter", "completed"),
        ("237670000011", "basic", "failed"),
        ("237670000012", "premium", ""),
    ]:
        payment = alice.buy(phone, tier).payment_id
        if final_status:
            cluster.wait(
                lambda: alice.payment(payment).status == final_status,  # noqa: B023
                what=f"a payment that is {final_status}",
            )
    request = pb.GetPaymentHistoryRequest(session_token=alice.token)
    return [payment.status for payment in cluster.payments.GetPaymentHistory(request).payments]


def _run_admin_actions(cluster: OldCluster) -> dict[str, Any]:
    key = admin_key(cluster)
    dave = cluster.enroll("dave@example.org", "Dave")
    cluster.admin.SetQuota(pb.SetQuotaRequest(admin_key=key, user=dave.email, quota_bytes=7_000_000))
    request = pb.SetUserDisabledRequest(admin_key=key, user=dave.email, disabled=True, reason="a trial")
    cluster.admin.SetUserDisabled(request)
    added = cluster.admin.AddAdminKey(pb.AddAdminKeyRequest(admin_key=key, name="ops", role="operate"))
    return {"disabled": dave.email, "further_key": added.key}


def _upload(who: GrpcUser, name: str, size: int, folder: str, seed: str) -> str:
    """Upload random bytes, and return their digest."""
    content = _random_bytes(seed, size)
    who.upload(name, content, folder=folder)
    return hashlib.sha256(content).hexdigest()


def _random_bytes(seed: str, size: int) -> bytes:
    return random.Random(seed).randbytes(size)


def _supported_settings(checkout: Path) -> set[str]:
    script = """
from cloudgrpc import config
for section, kind in config.sections().items():
    print(*(f"{section}_{key}" for key in kind.__struct_fields__))
"""
    environment = {**os.environ, "PYTHONPATH": str(checkout)}
    result = subprocess.run(
        [sys.executable, "-c", script], env=environment, cwd="/", stdout=subprocess.PIPE, check=True
    )
    return set(result.stdout.decode().split())


def dump_database(database: Database) -> bytes:
    args = ["-h", database.host, "-p", str(database.port), "-U", database.user, "--no-owner", database.name]
    return subprocess.run([str(wheel_install() / "bin" / "pg_dump"), *args], stdout=subprocess.PIPE, check=True).stdout


def _pack(path: Path, folder: Path, expected: dict[str, Any], sql: bytes) -> None:
    data = folder / "data"
    with tarfile.open(path, "w:gz") as archive:
        archive.add(folder / BACKUP_FILE, BACKUP_FILE, filter=_strip_owner)
        archive.add(data, "data", filter=lambda entry: None if entry.name.endswith(".lock") else _strip_owner(entry))
        parts = {"truth.json": json.dumps(expected, indent=1).encode(), **({"database.sql": sql} if sql else {})}
        for name, content in parts.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))


def _strip_owner(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = ""
    return entry


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description="Write the archives of a checkout's data.")
    parser.add_argument("checkout", type=Path)
    parser.add_argument("--name", default="", help="write one SQLite archive with this name")
    args = parser.parse_args()
    with contextlib.ExitStack() as ending:
        reaper = Reaper()
        ending.callback(reaper.close)
        make_archive(args.checkout.resolve(), None, args.name)
        if not args.name:
            postgres = Postgres(reaper)
            ending.callback(postgres.stop)
            make_archive(args.checkout.resolve(), postgres.fresh_database(), "")
