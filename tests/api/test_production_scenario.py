"""A client uses the same drive over JSON and gRPC, with the production defaults."""

import pytest

from support.clients.grpc_user import rejected
from support.clients.json_client import WebClient

pytestmark = pytest.mark.story

HOUR_S = 3600


def test_json_and_grpc_show_the_same_folder_and_report_the_same_error(production):
    browser = WebClient(production)
    browser.sign_in("alice@example.org")
    browser.call("FileService/CreateFolder", folderName="Été")
    status, error = browser.error("FileService/CreateFolder", folderName="a/b")
    assert status == 400

    production.advance(HOUR_S)
    alice = production.login("alice@example.org")
    assert [folder.folder_name for folder in alice.ls().folders] == ["Été"]
    with rejected("INVALID_ARGUMENT", error["error"]):
        alice.mkdir("a/b")
