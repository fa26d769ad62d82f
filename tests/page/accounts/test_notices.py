"""Test the notification list and the page for unsubscribing from sharing emails."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import someone

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("how", [("phone", "fr"), ("desktop", "en")])
def test_a_notice_is_counted_until_it_is_read_and_the_page_reports_its_language(visit, user, calm, how):
    def known():
        return calm.history.ListNotices(pb.ListNoticesRequest(session_token=user.token))

    owner = someone(calm)
    calm.change(f"UPDATE account SET created_at = 1 WHERE email = '{owner.email}'")
    share = {"file_id": owner.mkdir("<b>Maths {name}"), "share_with_email": user.email, "notify": True}
    calm.files.ShareFile(pb.ShareFileRequest(session_token=owner.token, **share))
    tab = visit(user, "/", *how)
    expect(tab.page.locator(".bell")).to_have_text("1")
    calm.wait(lambda: known().language == how[1] and known().time_zone)
    tab.page.locator(".bell").click()
    expect(tab.page.locator(".notices li b")).to_have_text("Partagé avec vous" if "fr" in how else "Shared with you")
    expect(tab.page.locator(".notices li")).to_contain_text("<b>Maths {name}")
    expect(tab.page.locator(".bell")).to_have_text("")
    tab.is_accessible()
    tab.field("Email me about shared files").click()
    calm.wait(lambda: not known().wants_share_mails)

    stranger = visit(calm, f"/unsubscribe#{known().mail_token}", *how)
    stranger.press("Unsubscribe")
    stranger.sees("You've unsubscribed from sharing emails.")
    stranger.press("Email me about shared files")
    calm.wait(lambda: known().wants_share_mails)

    # An email client that can't unsubscribe by itself opens the URL from the email's header.
    stranger.page.goto(f"/unsubscribe?token={known().announcement_mail_token}")
    stranger.press("Unsubscribe")
    stranger.sees(
        "We'll only email you essential announcements, such as new terms. You'll find the rest in your notifications."
    )
    assert (known().wants_announcement_mails, known().wants_share_mails) == (False, True)
    tab.page.reload()
    tab.field("Email me announcements").click()
    calm.wait(lambda: known().wants_announcement_mails)
