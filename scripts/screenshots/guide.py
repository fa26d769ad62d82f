"""Take the screenshots for the in-app guide in web/src/features/help."""

from __future__ import annotations

from contextlib import closing
from typing import TYPE_CHECKING, Any

from screenshots.capture import capture
from support.clients.browser_tab import BrowserTab
from support.files.media_files import jpeg

if TYPE_CHECKING:
    from collections.abc import Callable

    from playwright.sync_api import Browser, Route

    from support.clients.grpc_user import GrpcUser

SCREEN: dict[str, Any] = {
    "viewport": {"width": 360, "height": 600},
    "device_scale_factor": 1.2,
    "service_workers": "block",
}
# Low, because customers pay for every byte they download.
QUALITY = 40
EMAIL = "alice@example.org"


def show_sign_in(tab: BrowserTab) -> None:
    def as_if_mailed(route: Route) -> None:
        route.fulfill(json={"success": True})

    tab.page.route("**/SendOTP", as_if_mailed)
    tab.page.goto("/")
    tab.field("Email address").fill(EMAIL)
    tab.press("Send me a code")
    tab.field("Code").fill("482913")


def show_photos(tab: BrowserTab) -> None:
    tab.page.goto("/backup")
    with tab.page.expect_file_chooser() as chooser:
        tab.press("Choose photos")
    chooser.value.set_files(
        [{"name": f"IMG_{n}.jpg", "mimeType": "image/jpeg", "buffer": jpeg(seed=n, grain=30)} for n in range(12)]
    )
    tab.sees("{n} items to upload", n=12)


def show_computer(tab: BrowserTab) -> None:
    tab.page.goto("/connect")
    tab.field("Platform").select_option("Windows")


def show_share(tab: BrowserTab) -> None:
    tab.page.goto("/")
    tab.menu("Documents", "Share")
    tab.sees("Public link")


def show_payment(tab: BrowserTab) -> None:
    tab.page.goto("/buy")
    tab.page.get_by_role("radio").first.wait_for()


def restore(tab: BrowserTab) -> None:
    tab.page.goto("/trash")
    tab.sees("Empty trash")


VIEWS: dict[str, Callable[[BrowserTab], None]] = {
    "sign-in": show_sign_in,
    "photos": show_photos,
    "computer": show_computer,
    "share": show_share,
    "pay": show_payment,
    "restore": restore,
}


def take(browser: Browser, customer: GrpcUser, language: str) -> dict[str, bytes]:
    """Return the screenshots, keyed by file name."""
    pictures = {}
    tab = BrowserTab(browser, customer.cluster, "phone", language, **SCREEN)
    with closing(tab.context):
        for name, show in VIEWS.items():
            show(tab)
            tab.page.wait_for_load_state("networkidle")
            pictures[f"help-{name}-{language}.webp"] = capture(tab, QUALITY)
            # Only the first view is shown signed out.
            tab.sign_in_as(customer)
    return pictures
