"""Take the screenshots for README.md."""

from __future__ import annotations

from contextlib import closing
from typing import TYPE_CHECKING, Any

from playwright.sync_api import expect

from screenshots import demo, guide
from screenshots.capture import capture
from support.clients.admin_cli import admin_key
from support.clients.console_tab import ConsoleTab
from support.clusters.search_index import read_scans
from support.files.printed_pages import build_pdf, photograph

if TYPE_CHECKING:
    from collections.abc import Callable

    from playwright.sync_api import Browser

    from support.clients.browser_tab import BrowserTab
    from support.clients.grpc_user import GrpcUser

# Both screens produce images 1,080 pixels high.
SCREENS: dict[str, dict[str, Any]] = {
    "phone": {"viewport": {"width": 360, "height": 720}, "device_scale_factor": 1.5},
    "desktop": {"viewport": {"width": 1280, "height": 800}, "device_scale_factor": 1.35},
}
QUALITY = 85
RECEIPT = """Central Market Hardware
Receipt number 4817, paid in cash
Twelve metal sheets for the roof
Two boxes of nails and a ladder
Delivery is included in the price
Please keep this receipt for the warranty"""
LEASE_PAGES = ("Tenancy agreement", "The landlord will repair the roof before the rainy season.")


def show_timeline(tab: BrowserTab) -> None:
    tab.page.goto("/photos")
    _wait_for_thumbnails(tab, sum(map(len, demo.PHOTOS_BY_DAY.values())))


def files(tab: BrowserTab) -> None:
    tab.page.goto("/")
    tab.press("Grid view")
    _wait_for_thumbnails(tab, len(demo.NAMED_PHOTOS))


def show_console(tab: ConsoleTab) -> None:
    tab.page.goto("/admin")
    tab.enter(admin_key(tab.cluster))
    tab.sees("All files are fully replicated.")
    for town in demo.NODE_GB:
        tab.sees(town)


def show_search(tab: BrowserTab) -> None:
    tab.page.goto("/")
    tab.search("roof")
    tab.sees("metal sheets")
    expect(tab.page.locator("main img").first).to_be_visible()


def _add_documents(customer: GrpcUser) -> None:
    house = customer.mkdir("House")
    customer.upload("IMG_4817.jpg", photograph(RECEIPT, tilt=3, points=24, spacing=3), folder=house)
    customer.upload("Tenancy.pdf", build_pdf(LEASE_PAGES), folder=house)
    customer.upload("To do.txt", b"Ask for a second quote for the roof and gutters.", folder=house)
    read_scans(customer.cluster)


def _wait_for_thumbnails(tab: BrowserTab, count: int) -> None:
    expect(tab.page.locator("[data-id] img")).to_have_count(count)


VIEWS: dict[str, tuple[str, Callable[[ConsoleTab], None]]] = {
    "timeline": ("phone", show_timeline),
    "files": ("desktop", files),
    "buying": ("phone", guide.show_payment),
    "console": ("desktop", show_console),
    # Last, so that its files don't appear in the other screenshots.
    "search": ("phone", show_search),
}


def take(browser: Browser, customer: GrpcUser) -> dict[str, bytes]:
    """Return the screenshots, keyed by file name."""
    pictures = {}
    for name, (screen, show) in VIEWS.items():
        if show is show_search:
            _add_documents(customer)
        tab = ConsoleTab(browser, customer.cluster, screen, service_workers="block", **SCREENS[screen])
        with closing(tab.context):
            tab.sign_in_as(customer)
            show(tab)
            pictures[f"{name}.webp"] = capture(tab, QUALITY)
    return pictures
