"""Simulate a phone's folders for the web app, with a model of what the phone's gallery shows.

The folders are real folders in the browser's private file system. Tests can't interact with system dialogs, so a script
stands in for them: it returns the folder that the test has chosen, and denies permission for locked folders.
"""

from __future__ import annotations

import base64
import struct
from dataclasses import dataclass
from itertools import count
from typing import TYPE_CHECKING

from PIL import TiffTags
from playwright.sync_api import expect

from support.files.media_files import jpeg

if TYPE_CHECKING:
    from datetime import date
    from pathlib import Path

    from support.clients.browser_tab import BrowserTab

ANDROID_USER_AGENT = "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Mobile"
DIALOGS_SCRIPT = """
window.folderAt = async (names) => {
    let folder = await navigator.storage.getDirectory();
    for (const name of names) folder = await folder.getDirectoryHandle(name, {create: true});
    return folder;
};
window.showDirectoryPicker = () => folderAt([localStorage.picked]);
FileSystemHandle.prototype.queryPermission = FileSystemHandle.prototype.requestPermission = async function () {
    return localStorage["locked " + this.name] ? "prompt" : "granted";
};
"""
WRITE_SCRIPT = """(files) => Promise.all(Object.entries(files).map(async ([path, content]) => {
    const names = path.split("/"), name = names.pop();
    const file = await (await (await folderAt(names)).getFileHandle(name, {create: true})).createWritable();
    await file.write(Uint8Array.from(atob(content), (letter) => letter.charCodeAt(0)));
    await file.close();
})).then(() => {})"""
DELETE_SCRIPT = """async (path) => {
    const names = path.split("/"), name = names.pop();
    await (await folderAt(names)).removeEntry(name);
}"""


def blank_location(content: bytes) -> bytes:
    """Return a file from `media_files` as Android gives it to an app that isn't allowed to see its location."""
    blanked = bytearray(content)
    if b"moov" in content:
        start = content.index(b"loci")
        length = int.from_bytes(content[start - 4 : start]) - 4
        blanked[start : start + length] = bytes(length)
        return bytes(blanked)
    tiff = content.index(b"Exif\0\0MM") + 6
    gps_entry = content.index(b"\x88\x25", tiff)
    table = tiff + int.from_bytes(content[gps_entry + 8 : gps_entry + 12])
    for number in range(int.from_bytes(content[table : table + 2])):
        entry = table + 2 + 12 * number
        _, kind, value_count, offset = struct.unpack_from(">HHII", content, entry)
        start, length = (tiff + offset, 8 * value_count) if kind == TiffTags.RATIONAL else (entry + 8, 4)
        blanked[start : start + length] = bytes(length)
    return bytes(blanked)


def choose_takeout(tab: BrowserTab, parent: Path, files: dict[str, bytes]) -> None:
    """Write files, whose paths start with "Takeout/", to the real disk, and choose that folder on the import page."""
    for path, content in files.items():
        (parent / path).parent.mkdir(parents=True, exist_ok=True)
        (parent / path).write_bytes(content)
    with tab.page.expect_file_chooser() as chooser:
        tab.press("Choose Takeout folder")
    chooser.value.set_files(parent / "Takeout")


@dataclass(frozen=True)
class GalleryPhoto:
    content: bytes
    # The date under which the gallery shows the photo.
    day: date


class SimulatedPhone:
    """A simulated phone.

    `photos` maps paths to the gallery's photos. Each file's modification time is the time when the test wrote it.
    """

    def __init__(self, tab: BrowserTab) -> None:
        self.tab = tab
        self.photos: dict[str, GalleryPhoto] = {}
        self._numbers = count(1)
        tab.context.add_init_script(DIALOGS_SCRIPT)
        tab.page.goto("/")

    def take(self, folder: str, day: date) -> str:
        """Add a photo as a camera would, with the date in both its name and its EXIF tags. Return its path."""
        return self._add(f"{folder}/IMG_{day:%Y%m%d}_{next(self._numbers)}.jpg", day, is_tagged=True)

    def receive(self, folder: str, day: date) -> str:
        """Add a photo as WhatsApp would, with the date only in its name. Return its path."""
        return self._add(f"{folder}/IMG-{day:%Y%m%d}-WA{next(self._numbers)}.jpg", day, is_tagged=False)

    def copy_old_photo(self, folder: str, day: date) -> str:
        """Add a photo from another device, with the date only in its EXIF tags. Return its path."""
        return self._add(f"{folder}/DSC_{next(self._numbers)}.jpg", day, is_tagged=True)

    def edit(self, path: str) -> None:
        """Change a photo's content, keeping its name, size and date."""
        photo = self.photos[path]
        self.photos[path] = GalleryPhoto(photo.content[:-4] + next(self._numbers).to_bytes(4), photo.day)
        self.write({path: self.photos[path].content})

    def delete(self, path: str) -> None:
        del self.photos[path]
        self.tab.page.evaluate(DELETE_SCRIPT, path)

    def write(self, files: dict[str, bytes]) -> None:
        """Write files, given as a map from path to content, without adding them to `photos`."""
        self.tab.page.evaluate(
            WRITE_SCRIPT, {path: base64.b64encode(content).decode() for path, content in files.items()}
        )

    def set_locked(self, folder: str, *, is_locked: bool) -> None:
        """Make the browser deny or grant read access to a top-level folder."""
        self.tab.page.evaluate(
            "([key, text]) => localStorage[key] = text", [f"locked {folder}", "yes" if is_locked else ""]
        )

    def pick(self, folder: str) -> None:
        """Set the top-level folder that the user will choose in the next dialog."""
        self.tab.page.evaluate("(name) => localStorage.picked = name", folder)

    def finish_backup(self) -> None:
        """Start the backup if it offers any files, and wait for it to finish."""
        page = self.tab.page
        button = page.get_by_role("main").get_by_role("button", name=self.tab.say("Back up"), exact=True)
        outcome = page.locator(".backup .note.ok")
        expect(button.or_(outcome)).to_be_visible()
        if button.is_visible():
            self.tab.touch(button)
        expect(outcome).to_be_visible()

    def _add(self, path: str, day: date, *, is_tagged: bool) -> str:
        # The last four bytes make each photo's content unique, even among photos of the same size.
        taken = f"{day:%Y:%m:%d} 18:30:00" if is_tagged else None
        number = next(self._numbers)
        self.photos[path] = GalleryPhoto(jpeg(taken, size=(64, 48), seed=number) + number.to_bytes(4), day)
        self.write({path: self.photos[path].content})
        return path
