"""Test that our responses have the fields that Nextcloud's Android app reads, with the types its models expect.

The app populates its models without validating them, so a missing field becomes a null that can crash a screen much
later. The names and types come from nextcloud/android-library and from Nextcloud's server. No real phone is involved.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from support.clients.app_client import SyncAppClient
from support.clients.file_transfers import new_user
from support.files.media_files import jpeg

if TYPE_CHECKING:
    from support.clusters.cluster import LocalCluster

SHARES = "/apps/files_sharing/api/v1/shares"

# Each model maps a type to the fields that must have that type.
NOTIFICATION = {
    int: "notification_id",
    str: "app user datetime object_type object_id subject subjectRich message messageRich link icon",
    dict: "subjectRichParameters messageRichParameters",
    list: "actions",
    bool: "shouldNotify",
}
SHARE = {
    int: "share_type item_source file_source file_parent permissions stime storage mail_send hide_download item_size"
    " item_mtime",
    str: "id item_type path file_target token url note label mimetype storage_id share_with_displayname uid_owner"
    " uid_file_owner displayname_owner displayname_file_owner",
    bool: "has_preview can_edit can_delete",
}
USER = {str: "id display-name email phone address website twitter", bool: "enabled", dict: "quota", list: "groups"}
STATUS = {str: "status icon"}
SHAREES = {dict: "exact", list: "users groups remotes emails circles rooms", bool: "lookupEnabled"}
SEARCH_RESULT = {str: "thumbnailUrl title subline resourceUrl icon", bool: "rounded", dict: "attributes"}


@pytest.fixture
def app(idle_cluster: LocalCluster) -> SyncAppClient:
    return SyncAppClient(new_user(idle_cluster), for_device=True)


def find_invalid_fields(answer: dict[str, Any], model: dict[type, str]) -> list[str]:
    """Return the model's fields that are missing from the response or have the wrong type."""
    return [name for kind, names in model.items() for name in names.split() if type(answer.get(name)) is not kind]


def test_new_device_notification_has_all_model_fields(app: SyncAppClient) -> None:
    # The first use of a key is recorded in the background.
    (notification,) = app.user.cluster.wait(lambda: app.ocs("GET", "/apps/notifications/api/v2/notifications"))
    assert find_invalid_fields(notification, NOTIFICATION) == []


def test_share_list_has_all_model_fields_and_distinguishes_folders_from_photos(app: SyncAppClient) -> None:
    photo = jpeg()
    app("MKCOL", "/Wedding", 201)
    app("PUT", "/Wedding/a.jpg", 201, photo)
    for path in ("/Wedding", "/Wedding/a.jpg"):
        app.ocs("POST", SHARES, path=path, shareType=3)
    shares = sorted(app.ocs("GET", SHARES), key=lambda share: share["path"])
    assert [find_invalid_fields(share, SHARE) for share in shares] == [[], []]
    assert [(share["mimetype"], share["has_preview"], share["item_size"]) for share in shares] == [
        ("httpd/unix-directory", False, len(photo)),
        ("image/jpeg", True, len(photo)),
    ]


def test_account_and_search_responses_have_all_model_fields(app: SyncAppClient) -> None:
    app("PUT", "/letter.txt", 201, b"x")
    (search_result,) = app.ocs("GET", "/search/providers/files/search?term=letter")["entries"]
    assert [
        *find_invalid_fields(app.ocs("GET", "/cloud/user"), USER),
        *find_invalid_fields(app.ocs("GET", "/apps/user_status/api/v1/user_status"), STATUS),
        *find_invalid_fields(app.ocs("GET", "/apps/files_sharing/api/v1/sharees"), SHAREES),
        *find_invalid_fields(search_result, SEARCH_RESULT),
    ] == []
