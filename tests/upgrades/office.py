"""An office's data, which `make.py` stores with the last release, and the checks that all of it still opens.

    Design                     a team. Maya manages it, Eddy edits and Vera views
      plan.txt                 Eddy and Vera have downloaded it
      offer.txt                two versions, written in Managers only and then moved here
      late.txt                 uploaded and downloaded after the backups, so only the change log has it
    Managers only
      salaries.txt             two versions
    Maya's drive
      Shared/contract.txt      two versions, moved here after the folder was shared with Eddy
      Linked/price list.txt    two versions, moved here after the folder got a link
      Reports                  its link is suspended, because the key that created it was revoked
      bucket/marked/           an S3 folder marker with metadata
    Kim's drive
      nas/index                a backup key of 0.10.0 replaced its two versions, which made them one kept item
      nas/config               the same, with a backup key of the last release

A file's versions contain `make_content(name, number)`.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

import requests

from support.clients.grpc_user import CALL_S, rejected
from support.clients.s3_client import S3Client
from support.clients.team_client import GrpcTeam, call, call_as_admin, create_team
from support.processes.program import HOST

if TYPE_CHECKING:
    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

MAYA, EDDY, VERA, KIM = (f"{name}@example.org" for name in ("maya", "eddy", "vera", "kim"))
MARKER_MODE = "493"


def make_content(name: str, number: int) -> bytes:
    return f"{name}, version {number}".encode()


def enroll(cluster: LocalCluster, email: str) -> GrpcUser:
    """Create an account with a small quota, which leaves the pool to the archive's other accounts."""
    user = cluster.enroll(email)
    call_as_admin(cluster, "SetQuota", user=email, quota_bytes=1 << 20)
    return user


def replace_with_backup_key(kim: GrpcUser, name: str) -> None:
    key = kim.add_key(name, folder="/nas", for_backups=True).key
    _upload_versions(kim, name, kim.resolve("/nas").folder.folder_id)
    replace(kim, token=key).upload(name, make_content(name, 3))


def fill(cluster: LocalCluster) -> dict[str, Any]:
    """Store what the backups will contain. Return the IDs that the other functions need."""
    maya, eddy, vera = (enroll(cluster, email) for email in (MAYA, EDDY, VERA))
    team = create_team(maya, "Design")
    team.add(eddy)
    team.add(vera, "viewer")
    plan_id = maya.upload("plan.txt", make_content("plan.txt", 1), folder=team.folder_id).file_id
    for reader in (eddy, vera):
        reader.download(plan_id)
    salaries_id = _upload_versions(maya, "salaries.txt", team.managers_folder_id)
    offer_id = _upload_versions(maya, "offer.txt", team.managers_folder_id)
    maya.move(offer_id, team.folder_id)

    shared_id, linked_id = maya.mkdir("Shared"), maya.mkdir("Linked")
    maya.share(shared_id, EDDY, "read")
    eddy.answer(MAYA)
    link = maya.link(linked_id)
    contract_id, prices_id = (_upload_versions(maya, name) for name in ("contract.txt", "price list.txt"))
    maya.move(contract_id, shared_id)
    maya.move(prices_id, linked_id)

    reports_id = maya.mkdir("Reports")
    script = replace(maya, token=maya.add_key("reports", can_link=True).key)
    suspended = script.link(reports_id, until=(datetime.now(UTC) + timedelta(days=7)).isoformat())
    maya.revoke_key("reports")

    s3 = S3Client(maya, "bucket")
    s3.create_bucket()
    s3.put("marked/", Metadata={"mode": MARKER_MODE})
    s3.put("unmarked/file")

    replace_with_backup_key(cluster.login(KIM), "config")
    cluster.wait(lambda: len(_list_downloads(team)) == 2, what="the download log")
    return {
        "team": [team.short_name, team.email, team.folder_id, team.managers_folder_id],
        "ids": {"plan": plan_id, "salaries": salaries_id, "offer": offer_id, "contract": contract_id},
        "link": urlsplit(link.url).path,
        "suspended_link": urlsplit(suspended.url).path,
    }


def add_later_changes(cluster: LocalCluster, expected: dict[str, Any]) -> None:
    team = GrpcTeam(cluster.login(MAYA), *expected["team"])
    file_id = team.creator.upload("late.txt", make_content("late.txt", 1), folder=team.folder_id).file_id
    cluster.login(VERA).download(file_id)
    cluster.wait(lambda: len(_list_downloads(team)) == 3, what="the download log")


def check(cluster: LocalCluster, expected: dict[str, Any], now: datetime, *, has_change_log: bool) -> None:
    """`now` is the cluster's time. Without the change log, the server is as it was in the backup file."""
    maya, eddy, vera = (cluster.login(email) for email in (MAYA, EDDY, VERA))
    team = GrpcTeam(maya, *expected["team"])
    ids = expected["ids"]
    downloads = {(EDDY, "/Design/plan.txt"), (VERA, "/Design/plan.txt")}
    assert _list_downloads(team) == downloads | ({(VERA, "/Design/late.txt")} if has_change_log else set())
    assert [team.role_of(user) for user in (maya, eddy, vera)] == ["manager", "editor", "viewer"]
    assert vera.download(ids["plan"]) == make_content("plan.txt", 1)
    if has_change_log:
        assert vera.download(vera.resolve("/late.txt", team.folder_id).file.file_id) == make_content("late.txt", 1)
    _check_versions(maya, ids["salaries"], "salaries.txt", [2, 1])
    for member in (eddy, vera):
        with rejected("NOT_FOUND"):
            member.download(ids["salaries"])

    assert len(call(team.owner, "ListVersions", file_id=ids["offer"]).versions) == 2
    _check_versions(eddy, ids["offer"], "offer.txt", [2])
    _check_versions(maya, ids["contract"], "contract.txt", [2, 1])
    _check_versions(eddy, ids["contract"], "contract.txt", [2])
    _check_links(maya, expected)
    _check_marker(maya, now)
    _check_kept_items(cluster.login(KIM))


def check_export(files: dict[str, bytes], expected: dict[str, Any]) -> None:
    """`files` is the content of an export of all drives, by path."""
    team_email = expected["team"][1]
    newest = {"Design/plan.txt": 1, "Design/late.txt": 1, "Design/offer.txt": 2, "Managers only/salaries.txt": 2}
    assert {path: content for path, content in files.items() if path.startswith(f"{team_email}/")} == {
        f"{team_email}/{path}": make_content(path.partition("/")[2], number) for path, number in newest.items()
    }


def _check_links(maya: GrpcUser, expected: dict[str, Any]) -> None:
    _check_versions(maya, maya.resolve("/Linked/price list.txt").file.file_id, "price list.txt", [2, 1])
    assert {link.name: link.state for link in maya.links()} == {"Linked": "active", "Reports": "suspended"}
    origin = f"http://{HOST}:{maya.cluster.settings['web_port']}"
    with requests.Session() as session:
        session.trust_env = False
        assert "price list.txt" in session.get(origin + expected["link"], timeout=CALL_S).text
        assert not session.get(origin + expected["suspended_link"], timeout=CALL_S).ok
        maya.change_link(next(link.link_id for link in maya.links() if link.name == "Reports"))
        assert session.get(origin + expected["suspended_link"], timeout=CALL_S).ok


def _check_marker(maya: GrpcUser, now: datetime) -> None:
    s3 = S3Client(maya)
    marked, unmarked = (
        s3.send("HEAD", path, s3.sign("HEAD", path, at=now)) for path in ("/bucket/marked/", "/bucket/unmarked/")
    )
    assert (marked.status_code, marked.headers.get("x-amz-meta-mode")) == (200, MARKER_MODE)
    assert "x-amz-meta-mode" not in unmarked.headers
    path = "/bucket?list-type=2"
    listing = s3.send("GET", path, s3.sign("GET", path, at=now)).text
    assert ("<Key>marked/</Key>" in listing, "<Key>unmarked/</Key>" in listing) == (True, False)


def _check_kept_items(kim: GrpcUser) -> None:
    items = call(kim, "ListTrash", kept_only=True).entries
    assert [item.name for item in items] == ["config", "index"]
    for item in items:
        file_id = kim.resolve(f"/nas/{item.name}").file.file_id
        _check_versions(kim, file_id, item.name, [3, 1])
        call(kim, "RestoreFile", file_id=item.file_id)
        _check_versions(kim, file_id, item.name, [2, 3, 1])


def _check_versions(user: GrpcUser, file_id: str, name: str, numbers: list[int]) -> None:
    """Check the content of every version that a user can list, newest first."""
    versions = call(user, "ListVersions", file_id=file_id).versions
    contents = [user.download(file_id, version.version) for version in versions]
    assert contents == [make_content(name, number) for number in numbers], contents


def _upload_versions(user: GrpcUser, name: str, folder_id: str = "") -> str:
    user.upload(name, make_content(name, 1), folder=folder_id)
    return user.upload(name, make_content(name, 2), folder=folder_id).file_id


def _list_downloads(team: GrpcTeam) -> set[tuple[str, str]]:
    return {(row.email, row.path) for row in call(team.owner, "ListDownloads").downloads}
