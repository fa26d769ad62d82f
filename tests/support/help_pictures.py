"""Take the pictures of the page's guide from the real page, in a temporary cluster.

  .venv/bin/python tests/support/help_pictures.py

This writes help-*.webp to cloudgrpc/web/src/public and cloudgrpc/web/static. Run it when those views have changed.
"""

from __future__ import annotations

import io
import sys
import tempfile
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING

from PIL import Image

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))  # tests/

from support.clients.browser_tab import SOURCES, Tab, launched
from support.cluster import Cluster
from support.media_files import jpeg
from support.program import free_port
from support.reaper import Reaper
from support.servers.campay_sandbox import SandboxServer
from support.settings import CALM

if TYPE_CHECKING:
    from collections.abc import Callable

    from playwright.sync_api import Route

    from support.clients.grpc_user import User

FOLDERS = (SOURCES / "public", SOURCES.parent / "static")
SCREEN = {"viewport": {"width": 360, "height": 600}, "device_scale_factor": 1.2, "service_workers": "block"}
QUALITY = 40
EMAIL = "aicha@example.cm"
# The picture must show neither this machine's address nor that its payments are simulated.
AS_DEPLOYED = """() => {
    for (const field of document.querySelectorAll("textarea")) field.value = field.value.replace(origin, "https://…");
    for (const note of document.querySelectorAll(".note")) if (/sandbox|simul/i.test(note.textContent)) note.remove();
    document.activeElement.blur();
}"""


def sign_in(tab: Tab) -> None:
    def as_if_mailed(route: Route) -> None:
        route.fulfill(json={"success": True})

    tab.page.route("**/SendOTP", as_if_mailed)
    tab.page.goto("/")
    tab.field("E-mail address").fill(EMAIL)
    tab.press("Send me a code")
    tab.field("Code").fill("482913")


def photos(tab: Tab) -> None:
    tab.page.goto("/backup")
    with tab.page.expect_file_chooser() as chooser:
        tab.press("Choose photos")
    chooser.value.set_files(
        [{"name": f"IMG_{n}.jpg", "mimeType": "image/jpeg", "buffer": jpeg(seed=n, grain=30)} for n in range(12)]
    )
    tab.sees("{n} to send", n=12)


def computer(tab: Tab) -> None:
    tab.page.goto("/connect")
    tab.field("System").select_option("Windows")


def share(tab: Tab) -> None:
    tab.page.goto("/")
    tab.menu("Documents", "Share")
    tab.sees("Create a link")


def pay(tab: Tab) -> None:
    tab.page.goto("/buy")
    tab.page.get_by_role("radio").first.wait_for()


def restore(tab: Tab) -> None:
    tab.page.goto("/trash")
    tab.sees("Empty the trash")


VIEWS: dict[str, Callable[[Tab], None]] = {
    "sign-in": sign_in,
    "photos": photos,
    "computer": computer,
    "share": share,
    "pay": pay,
    "restore": restore,
}


def customer(cluster: Cluster) -> User:
    user = cluster.enroll(EMAIL)
    user.mkdir("Documents")
    for name, size in (("CV.pdf", 180_000), ("Budget.xlsx", 42_000)):
        user.delete(user.upload(name, bytes(size)).file_id)
    return user


def save(tab: Tab, name: str) -> None:
    tab.page.wait_for_load_state("networkidle")
    tab.page.evaluate(AS_DEPLOYED)
    with Image.open(io.BytesIO(tab.page.screenshot(animations="disabled"))) as picture:
        for folder in FOLDERS:
            picture.convert("RGB").save(folder / f"help-{name}-{tab.language}.webp", quality=QUALITY, method=6)


def main() -> None:
    with closing(Reaper()), tempfile.TemporaryDirectory() as folder, SandboxServer() as campay, launched() as browser:
        settings = {**CALM, **campay.variables(), "web_port": free_port()}
        with closing(Cluster(Path(folder), nodes=2, capacity_gb=500, **settings)) as cluster:
            cluster.start()
            user = customer(cluster)
            for language in ("en", "fr"):
                tab = Tab(browser, cluster, "phone", language, **SCREEN)
                for name, show in VIEWS.items():
                    show(tab)
                    save(tab, name)
                    tab.sign_in_as(user)
                tab.context.close()


if __name__ == "__main__":
    main()
