"""Steps that write, move and copy files, and manage their versions."""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING
from urllib.parse import quote
from xml.etree import ElementTree

from grpc import StatusCode

from drive_model import editor_restores, eviction
from drive_model.history import step
from drive_model.invariants import require
from drive_model.model import KEPT_VERSIONS, TEXT_EXTENSION, TOP_FOLDER, Entry, Version
from drive_model.s3_requests import use_s3

if TYPE_CHECKING:
    from collections.abc import Callable

    from drive_model.history import ModelHistory

MAX_ENTRIES = 14  # per drive; small drives are quick to check, and make steps more likely to interact


@step(10)
def upload(history: ModelHistory) -> None:
    owner = history.owner()
    history.skip_unless(len(history.model.live_entries(owner)) < MAX_ENTRIES)
    folder_id = history.pick(history.model.folder_ids(owner))
    name = history.pick_unused_name(owner, folder_id, TEXT_EXTENSION)
    write(history, Entry("", owner, folder_id, name))


@step(5)
def overwrite(history: ModelHistory) -> None:
    write(history, history.pick(history.model.files(history.owner())))


@step(0.05, focused=1)
def exceed_version_limit(history: ModelHistory) -> None:
    file = history.pick(history.model.files(history.owner()))
    for _ in range(KEPT_VERSIONS + 1):
        write(history, file)


@step(0, focused=8)
def upload_through_s3(history: ModelHistory) -> None:
    model = history.model
    file = _pick_object(history)
    if history.pick([True, False]) and len(model.live_entries(file.owner)) < MAX_ENTRIES:
        file = Entry(
            "", file.owner, file.parent_id, history.pick_unused_name(file.owner, file.parent_id, TEXT_EXTENSION)
        )
    content = history.new_content()
    history.skip_unless(model.surely_fits(file.owner, len(content)))
    is_multipart = history.pick([True, False])
    history.say(f"{file.owner} uploads {model.path(file)} through S3{' in parts' if is_multipart else ''}")
    with use_s3(history, file) as send:
        if is_multipart:
            upload = "?uploadId=" + ElementTree.fromstring(send("POST", "?uploads")).findtext("{*}UploadId", "")
            send("PUT", f"{upload}&partNumber=1", content)
            part = f"<Part><PartNumber>1</PartNumber><ETag>{hashlib.md5(content).hexdigest()}</ETag></Part>"
            send("POST", upload, f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode())
        else:
            send("PUT", "", content)
        require(send("GET") == content, 1, f"S3 returns other content for {file.name}")
    stored = history.users[file.owner].resolve(model.path(file)).file
    require(file.entry_id in {"", stored.file_id}, 1, f"{file.name} was replaced by a different file")
    file.entry_id = stored.file_id
    add_version(history, file, content, lambda: stored.version)
    history.check()


@step(0, focused=3)
def delete_through_s3(history: ModelHistory) -> None:
    file = _pick_object(history)
    history.say(f"{file.owner} deletes {history.model.path(file)} through S3")
    with use_s3(history, file) as send:
        send("DELETE")
    file.trashed_at_s = history.drive.now_s
    history.check()


@step(0, focused=2)
def replace_metadata_through_s3(history: ModelHistory) -> None:
    file = _pick_object(history)
    history.skip_unless(history.model.surely_fits(file.owner, len(file.content)))
    path = history.model.path(file)
    history.say(f"{file.owner} copies {path} onto itself through S3")
    headers = {"x-amz-copy-source": quote(path), "x-amz-metadata-directive": "REPLACE"}
    with use_s3(history, file) as send:
        send("PUT", signed=headers | {"x-amz-meta-note": str(history.serial())})
    number = history.users[file.owner].resolve(path).file.version
    require(number > file.versions[-1].number, 1, f"{file.name} didn't get a new version")
    add_version(history, file, file.content, lambda: number)
    history.check()


@step(0, focused=2)
def make_folder_through_s3(history: ModelHistory) -> None:
    model = history.model
    owner = history.owner()
    history.skip_unless(len(model.live_entries(owner)) < MAX_ENTRIES)
    parent_id = history.pick([folder_id for folder_id in model.folder_ids(owner) if folder_id != TOP_FOLDER])
    folder = Entry("", owner, parent_id, history.pick_unused_name(owner, parent_id, ending=""))
    history.say(f"{owner} makes the folder {model.path(folder)} through S3")
    with use_s3(history, folder) as send:
        send("PUT", "/", b"")
        send("HEAD", "/")
    folder.entry_id = history.users[owner].resolve(model.path(folder)).folder.folder_id
    model.entries[folder.entry_id] = folder
    history.check()


@step(0, focused=3)
def delete_folder_through_s3(history: ModelHistory) -> None:
    """The folder may only go to the trash if it has no file."""
    model = history.model
    owner = history.owner()
    folders = [entry for entry in model.live_entries(owner) if entry.is_folder and entry.parent_id != TOP_FOLDER]
    folder = history.pick(folders)
    history.say(f"{owner} deletes {model.path(folder)}/ through S3")
    with use_s3(history, folder) as send:
        send("DELETE", "/")
    if folder.entry_id not in {listed.folder_id for listed in history.users[owner].ls(folder.parent_id).folders}:
        inside = {entry.entry_id for entry in model.subtree(folder)}
        has_files = any(file.entry_id in inside for file in model.files(owner))
        require(not has_files, 1, f"{folder.name} was deleted with its files")
        folder.trashed_at_s = history.drive.now_s
    history.check()


def _pick_object(history: ModelHistory) -> Entry:
    """Pick a text file that's in a bucket."""
    files = history.model.files(history.owner())
    return history.pick([file for file in files if file.parent_id != TOP_FOLDER and file.ending == TEXT_EXTENSION])


def write(history: ModelHistory, file: Entry, writer: str = "") -> None:
    """Upload new content to a file, creating the file if needed. By default, the writer is anyone who may edit it."""
    writer = writer or history.pick_writer(file.owner, file.parent_id)
    content = history.new_content()
    history.say(f"{writer} uploads {len(content)} bytes to {file.owner}'s {history.model.path(file)}")

    def send() -> int:
        stored = history.users[writer].upload(file.name, content, folder=file.parent_id)
        file.entry_id = stored.file_id
        return stored.version

    add_version(history, file, content, send, is_by_member=writer != file.owner)
    history.check()


def add_version(
    history: ModelHistory, file: Entry, content: bytes, send: Callable[[], int], *, is_by_member: bool = False
) -> None:
    """Call `send`, which returns the new version's number, and record the version in the model.

    The server may reject the version, or make room for it, only if the drive is full.
    """
    model = history.model
    if model.surely_fits(file.owner, len(content)):
        file.add_version(send(), content, is_by_member=is_by_member)
        model.entries[file.entry_id] = file
        return
    allowance = eviction.Allowance() if is_by_member else eviction.find_allowance(model, file)
    number = history.attempt(send, StatusCode.RESOURCE_EXHAUSTED)
    if number is None:
        eviction.adopt_deletions(history, file.owner, eviction.Allowance())
        return
    has_grown = len(content) > len(file.content)
    model.apply_kept_limits(file.owner, incoming_bytes=len(content))
    file.add_version(number, content, is_by_member=is_by_member)
    model.entries[file.entry_id] = file
    eviction.adopt_deletions(history, file.owner, allowance)
    min_bytes, _ = model.used_bytes(file.owner)
    is_over = min_bytes > model.quota_bytes(file.owner)
    require(not (is_over and has_grown), 3, f"{file.owner}'s drive took more than its quota")


@step(5)
def make_folder(history: ModelHistory) -> None:
    owner = history.owner()
    history.skip_unless(len(history.model.folder_ids(owner)) <= MAX_ENTRIES / 3)
    add_folder(history, owner, parent_id=history.pick(history.model.folder_ids(owner)))


def add_folder(history: ModelHistory, owner: str, parent_id: str) -> None:
    name = history.pick_unused_name(owner, parent_id, ending="")
    history.say(f"{owner} makes the folder {history.model.folder_path(parent_id)}/{name}")
    folder_id = history.users[owner].mkdir(name, parent_id)
    history.model.entries[folder_id] = Entry(folder_id, owner, parent_id, name)
    history.check()


@step(12)
def move(history: ModelHistory) -> None:
    model = history.model
    owner = history.owner()
    entry = history.pick(model.live_entries(owner))
    inside = {candidate.entry_id for candidate in model.subtree(entry)}
    folder_id = history.pick([candidate for candidate in model.folder_ids(owner) if candidate not in inside])
    name = history.pick_unused_name(owner, folder_id, entry.ending)
    history.say(f"{owner} moves {model.path(entry)} to {model.folder_path(folder_id)}/{name}")
    history.users[owner].move(entry.entry_id, folder_id, name)
    entry.parent_id = folder_id
    entry.name = name
    history.check()


@step(2)
def copy(history: ModelHistory) -> None:
    model = history.model
    owner = history.owner()
    file = history.pick(model.files(owner))
    history.skip_unless(len(model.live_entries(owner)) < MAX_ENTRIES and model.surely_fits(owner, len(file.content)))
    folder_id = history.pick(model.folder_ids(owner))
    name = history.pick_unused_name(owner, folder_id, file.ending)
    history.say(f"{owner} copies {model.path(file)} to {model.folder_path(folder_id)}/{name}")
    copy_id = history.call(owner, "CopyFile", file_id=file.entry_id, target_folder_id=folder_id, new_name=name).file_id
    model.entries[copy_id] = Entry(
        copy_id, owner, folder_id, name, [Version(1, file.content)], is_hidden=file.is_hidden
    )
    history.check()


@step(2)
def restore_version(history: ModelHistory) -> None:
    file, version = _pick_previous_version(history)
    history.skip_unless(version.content != file.content)
    history.say(f"{file.owner} restores version {version.number} of {history.model.path(file)}")

    request = {"file_id": file.entry_id, "version": version.number, "reveal": True}
    add_version(history, file, version.content, lambda: history.call(file.owner, "RestoreVersion", **request).version)
    history.check()


@step(1)
def restore_version_as_editor(history: ModelHistory) -> None:
    files = history.model.files(history.owner())
    editors = history.model.active_users()
    editable = [(editor, file) for file in files for editor in editors if history.can_write(editor, file)]
    restore_editable_version(history, *history.pick(editable))


def restore_editable_version(history: ModelHistory, editor: str, file: Entry) -> None:
    """Restore one of the previous versions that an editor can see."""
    listed = {item.version: item for item in history.call(editor, "ListVersions", file_id=file.entry_id).versions}
    visible = [version for version in file.versions if version.is_promised and version.number in listed]
    version = history.pick([version for version in visible if version.content != file.content])
    history.say(f"{editor} restores version {version.number} of {file.owner}'s {history.model.path(file)}")
    editor_restores.read_notifications(history, file.owner)

    def send() -> int:
        request = {"file_id": file.entry_id, "version": version.number, "reveal": listed[version.number].is_unpublished}
        return history.call(editor, "RestoreVersion", **request).version

    add_version(history, file, version.content, send, is_by_member=True)
    editor_restores.check(history, file.owner, was_warned=listed[version.number].is_unpublished)


@step(1)
def delete_version(history: ModelHistory) -> None:
    file, version = _pick_previous_version(history)
    history.say(f"{file.owner} deletes version {version.number} of {history.model.path(file)}")
    history.call(file.owner, "DeleteVersion", file_id=file.entry_id, version=version.number)
    file.versions.remove(version)
    history.check()


def _pick_previous_version(history: ModelHistory) -> tuple[Entry, Version]:
    files = history.model.files(history.owner())
    return history.pick([(file, version) for file in files for version in file.versions[:-1] if version.is_promised])


REQUIRED_STEPS = (
    upload_through_s3,
    replace_metadata_through_s3,
    delete_through_s3,
    make_folder_through_s3,
    delete_folder_through_s3,
)
