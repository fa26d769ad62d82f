"""Take the screenshots for the manual's step-by-step guides.

Each function walks through a task as the manual describes it, and yields whenever there's something to capture.
"""

from __future__ import annotations

import time
from contextlib import closing
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any

from cloudgrpc.common.system.clock import utc_now
from screenshots import demo, guide
from screenshots.capture import capture_framed
from support.clients.admin_cli import admin_key
from support.clients.browser_tab import BrowserTab
from support.clients.console_tab import ConsoleTab

if TYPE_CHECKING:
    from collections.abc import Iterator

    from playwright.sync_api import Browser, Locator

    from support.clients.grpc_user import GrpcUser

    # A screenshot's name, and the dialog to crop it to, if any.
    Views = Iterator[tuple[str, Locator | None]]

# Markdown can't resize an image, so these are the sizes that readers see.
PHONE: dict[str, Any] = {"viewport": {"width": 360, "height": 640}, "service_workers": "block"}
DESKTOP: dict[str, Any] = {"viewport": {"width": 1000, "height": 740}, "service_workers": "block", "timezone_id": "UTC"}
QUALITY = 85
PAYMENT_METHOD = "MTN MoMo"
PRICE = "500"
TRANSACTION_ID = "14820573961"


def set_up_phone(tab: BrowserTab, customer: GrpcUser) -> Views:
    guide.show_sign_in(tab)
    yield "sign-in", None
    tab.sign_in_as(customer)
    guide.show_photos(tab)
    yield "phone-backup", None
    guide.show_computer(tab)
    yield "connect-device", None


def share_folders(tab: BrowserTab) -> Views:
    tab.page.goto("/")
    tab.menu("Family", "Share")
    tab.sees("bob@example.org")
    yield "invite-people", _find_dialog(tab)
    tab.page.goto("/")
    tab.menu("Wedding", "Share")
    tab.press("Create Public link")
    tab.sees("No account needed")
    yield "public-link", _find_dialog(tab)


def set_up_shop(tab: ConsoleTab) -> Views:
    tab.page.goto("/admin/settings")
    tab.enter(admin_key(tab.cluster))
    tab.change("Prices")
    tab.field("Days").first.wait_for()
    for _ in range(tab.field("Days").count()):
        tab.press("Remove")
    tab.press("Add")
    _fill(tab, {"Name": "Monthly", "Storage (MB)": "10240", "Price (XAF)": PRICE, "Days": "30"})
    yield "prices", _find_dialog(tab)
    tab.answer("Save")
    tab.press("To confirm", "link")
    tab.press("Add number")
    tab.field("Name (for example, “M-Pesa till”)").fill(PAYMENT_METHOD)
    _fill(tab, {"Number": "670 00 00 00", "Account holder": "Ndi SARL"})
    yield "payment-number", _find_dialog(tab)
    tab.answer("Save number")


def pay_by_transfer(tab: BrowserTab) -> Views:
    tab.page.goto("/buy/monthly")
    tab.press("Pay with {name}", name=PAYMENT_METHOD)
    tab.sees("Send to this number")
    tab.field("Transaction ID or confirmation SMS").fill(TRANSACTION_ID)
    yield "send-money", None
    tab.press("I've paid")
    tab.sees("Waiting for the admin to confirm")


def run_shop(tab: ConsoleTab) -> Views:
    tab.page.goto("/admin/claims")
    tab.sees(TRANSACTION_ID)
    tab.sees("Ndi SARL")
    yield "to-confirm", None
    tab.press("Confirm")
    tab.field("Amount on your statement").fill(PRICE)
    yield "confirm-payment", _find_dialog(tab)
    tab.answer("Confirm")
    tab.expire_toast()
    tab.press("People", "link")
    tab.press(demo.NAMES[0], "link")
    tab.sees(PAYMENT_METHOD)
    tab.sees("/Wedding")
    yield "customer", None
    tab.press("Vouchers", "link")
    tab.press("Create vouchers")
    tab.answer("Create vouchers", {"Quantity": "4"})
    tab.sees("Print or save the codes now.")
    tab.expire_toast()
    yield "vouchers", None


def add_node(tab: ConsoleTab) -> Views:
    tab.page.goto("/admin/nodes")
    tab.sees("douala")
    tab.press("Add node")
    _fill(tab, {"Name": "kribi", "Node address": "0.0.0.0", "Node port": "9001"})
    yield "add-node", _find_dialog(tab)


def rewind(tab: BrowserTab, customer: GrpcUser, restore_point: datetime) -> Views:
    time.sleep(max(0, (restore_point - utc_now()).total_seconds()))
    for name in demo.DOCUMENT_BYTES:
        customer.delete(customer.resolve(f"/{name}").file.file_id)
    tab.page.goto("/")
    tab.press("Folder options")
    tab.press("Rewind…", "menuitem")
    tab.field("Undo all changes since").fill(f"{restore_point:%Y-%m-%dT%H:%M}")
    _find_dialog(tab).locator("summary").first.click()
    yield "rewind", _find_dialog(tab)


def _fill(tab: BrowserTab, fields: dict[str, str]) -> None:
    for label, text in fields.items():
        tab.field(label).fill(text)


def _find_dialog(tab: BrowserTab) -> Locator:
    return tab.page.get_by_role("dialog")


def take(browser: Browser, customer: GrpcUser) -> dict[str, bytes]:
    """Return the screenshots, keyed by file name. This changes the cluster's prices and the customer's files."""
    # The Rewind dialog only accepts whole minutes.
    restore_point = utc_now().replace(second=0, microsecond=0) + timedelta(minutes=1)
    phone = BrowserTab(browser, customer.cluster, "phone", **PHONE)
    desktop = ConsoleTab(browser, customer.cluster, "desktop", **DESKTOP)
    with closing(phone.context), closing(desktop.context):
        desktop.sign_in_as(customer)
        tasks = [
            (phone, set_up_phone(phone, customer)),
            (desktop, share_folders(desktop)),
            (desktop, set_up_shop(desktop)),
            (phone, pay_by_transfer(phone)),
            (desktop, run_shop(desktop)),
            (desktop, add_node(desktop)),
            (desktop, rewind(desktop, customer, restore_point)),
        ]
        return {f"{name}.webp": capture_framed(tab, QUALITY, dialog) for tab, views in tasks for name, dialog in views}
