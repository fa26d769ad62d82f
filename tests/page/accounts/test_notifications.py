"""Test the notification list and the page for unsubscribing from sharing emails."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import new_user

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("how", [("phone", "fr"), ("desktop", "en")])
def test_notification_badge_language_reporting_and_unsubscribing(visit, user, idle_cluster, how):
    def known():
        return idle_cluster.history.ListNotices(pb.ListNoticesRequest(session_token=user.token))

    owner = new_user(idle_cluster)
    idle_cluster.change(f"UPDATE account SET created_at = 1 WHERE email = '{owner.email}'")
    share = {"file_id": owner.mkdir("<b>Maths {name}"), "share_with_email": user.email, "notify": True}
    idle_cluster.files.ShareFile(pb.ShareFileRequest(session_token=owner.token, **share))
    tab = visit(user, "/", *how)
    expect(tab.page.locator(".bell")).to_have_text("1")
    idle_cluster.wait(lambda: known().language == how[1] and known().time_zone)
    tab.page.locator(".bell").click()
    expect(tab.page.locator(".notices li b")).to_have_text("<b>Maths {name}")
    expect(tab.page.locator(".notices li")).to_contain_text(owner.email)
    expect(tab.page.locator(".bell")).to_have_text("")
    tab.assert_accessible()
    tab.expand("Email settings")
    tab.field("Email me about shared files").click()
    idle_cluster.wait(lambda: not known().wants_share_mails)

    visitor = visit(idle_cluster, f"/unsubscribe#{known().mail_token}", *how)
    visitor.press("Unsubscribe")
    visitor.sees("You've unsubscribed from sharing emails.")
    visitor.press("Email me about shared files")
    idle_cluster.wait(lambda: known().wants_share_mails)

    # An email client that can't unsubscribe by itself opens the URL from the email's header.
    visitor.page.goto(f"/unsubscribe?token={known().announcement_mail_token}")
    visitor.press("Unsubscribe")
    visitor.sees(
        "We'll only email you essential announcements, such as new terms. You'll find the rest in your notifications."
    )
    assert (known().wants_announcement_mails, known().wants_share_mails) == (False, True)
    tab.page.reload()
    tab.expand("Email settings")
    tab.field("Email me announcements").click()
    idle_cluster.wait(lambda: known().wants_announcement_mails)


def test_share_notification_stops_asking_once_accepted(visit, idle_cluster):
    owner, member = new_user(idle_cluster), new_user(idle_cluster)
    share = {"file_id": owner.mkdir("Maths"), "share_with_email": member.email, "notify": True}
    idle_cluster.files.ShareFile(pb.ShareFileRequest(session_token=owner.token, **share))
    tab = visit(member, "/")
    tab.page.locator(".bell").click()
    tab.sees("wants to share")
    member.answer(owner.email)
    tab.page.reload()
    tab.sees("Test Person shared files with you")
