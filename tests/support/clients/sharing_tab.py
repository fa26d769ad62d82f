"""Helpers for browser tests of the sharing screens."""

from __future__ import annotations

from typing import TYPE_CHECKING
from urllib.parse import unquote

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import new_user

if TYPE_CHECKING:
    from support.clients.browser_tab import BrowserTab
    from support.clients.grpc_user import GrpcUser
    from support.cluster import LocalCluster

CAPTURE_WHATSAPP = "() => void (window.open = (url) => (window.opened = url, {}))"


def new_person(cluster: LocalCluster, name: str) -> GrpcUser:
    person = new_user(cluster)
    cluster.auth.ChangeName(pb.ChangeNameRequest(session_token=person.token, full_name=name))
    return person


def sent_on_whatsapp(tab: BrowserTab) -> str:
    # Playwright evaluates a bare expression again at each poll, which the Content Security Policy forbids.
    message = tab.page.wait_for_function("() => window.opened").json_value()
    return unquote(message.partition("text=")[2])
