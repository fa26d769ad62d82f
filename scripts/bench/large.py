"""Measure how long another user waits during each large operation, and how much memory the gateway needs for it.

The files are clones of a real photo, inserted by SQL. The gateway is restarted before each operation, so that it can't
reuse memory from an earlier one. A measurement includes the background work that the operation leaves behind.
"""

from __future__ import annotations

import json
import os
import re
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from functools import partial
from itertools import batched, product
from pathlib import Path
from typing import TYPE_CHECKING

import psutil
import requests

from bench import releases
from environment import ROOT, say

sys.path.insert(0, str(ROOT / "tests"))

from cloudgrpc.common.system import clock
from cloudgrpc.core.sharing.email_lists import MAX_ADDRESSES
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.dav_client import DavClient
from support.clients.s3_client import S3Client
from support.clusters.cluster import LocalCluster
from support.files import media_files
from support.metadata import large_folder
from support.processes.program import free_port
from support.runs.reaper import Reaper
from support.servers.postgres import Postgres

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Iterator, Sequence

    from support.clients.grpc_user import GrpcUser

    _Operation = tuple[str, Callable[[], object]]
    _OperationGroup = Callable[[LocalCluster, argparse.Namespace], Iterator[_Operation]]

LAUNCHER = Path(__file__).with_name("write_timer.py")
TIMEOUT_S = 1800
BYSTANDER_PAUSE_S = 0.05
POLL_S = 0.5
FILES_PER_FOLDER = 1000
SAVED_BYTES = 4000
ROWS_PER_REWOUND_FILE = 10
# The most that S3 allows in one request.
KEYS_PER_DELETION = 1000

# Google truncates sidecar file names after 46 characters, so this one matches every photo whose name starts with it.
TRUNCATED_NAME = "Holiday at the seaside with the whole family n"

BACKGROUND_WORK = """SELECT 1 FROM job WHERE kind IN ('copy', 'deletion', 'continuation', 'side_file')
    UNION ALL SELECT 1 FROM entry WHERE purged_at IS NOT NULL LIMIT 1"""


@dataclass(frozen=True)
class Figures:
    database: str
    operation: str
    reply_s: float
    longest_wait_s: float
    # The gateway's CPU time in its longest write transaction. On PostgreSQL, this excludes the database server's time.
    longest_write_cpu_s: float
    extra_memory_mb: float
    # Until the response, in the gateway and PostgreSQL together.
    cpu_s: float
    written_mb: float


def measure(disk: Path, options: argparse.Namespace) -> list[Figures]:
    figures: list[Figures] = []
    checkouts = {"": ROOT}
    if options.baseline:
        checkouts[options.baseline] = disk / "baseline"
        releases.unpack(options.baseline, disk / "baseline")
    for part, (label, checkout) in product(options.parts, checkouts.items()):
        with ExitStack() as cleanup:
            database = None
            if part == "postgres":
                server = Postgres(cleanup.enter_context(closing(Reaper())))
                cleanup.callback(server.stop)
                database = server.fresh_database()
            cluster = LocalCluster(
                disk / f"{part}-{len(figures)}",
                1,
                capacity_gb=100,
                database=database,
                quick=False,
                as_deployed=True,
                web_port=free_port(),
            )
            cluster.checkout = checkout
            cluster.settings = releases.filter_known_settings(checkout, cluster.settings)
            cleanup.enter_context(closing(cluster)).start()
            bystander = cluster.enroll("bystander@example.org")
            for operations in _choose_groups(options):
                for name, operation in operations(cluster, options):
                    figures.append(measure_one(cluster, bystander, f"{name} ({label})" if label else name, operation))
                    say(_row(figures[-1]))
    return figures


def table(figures: list[Figures]) -> str:
    heading = "| operation | database | response, s | longest wait, s | longest write, CPU s | extra memory, MB |"
    heading += " CPU s until the response | MB written until then |"
    return "\n".join([heading, "|---" * 8 + "|", *map(_row, figures)])


def _row(one: Figures) -> str:
    times = f"{one.reply_s:.1f} | {one.longest_wait_s:.2f} | {one.longest_write_cpu_s:.2f}"
    costs = f"{one.extra_memory_mb:.0f} | {one.cpu_s:.1f} | {one.written_mb:.0f}"
    return f"| {one.operation} | {one.database} | {times} | {costs} |"


def _choose_groups(options: argparse.Namespace) -> list[_OperationGroup]:
    if options.lists_only:
        return [_list_operations]
    if options.moves_only or options.copy_only:
        return [_folder_operations]
    return [_photo_operations, _folder_operations, _list_operations]


def _list_operations(cluster: LocalCluster, options: argparse.Namespace) -> Iterator[_Operation]:
    """Yield the operations that handle files or people one by one. Run each one before requesting the next."""
    owner = cluster.enroll("teacher@example.org")
    folder_id = owner.mkdir("bucket")
    say(f"generating {options.rows:,} files in one folder …")
    _clone_photo(owner, [folder_id], options.rows)
    yield "list a folder over WebDAV", partial(_request, DavClient(owner), "PROPFIND", "/bucket", {"Depth": "1"})

    count = options.rows // ROWS_PER_REWOUND_FILE
    moment = clock.utc_now().isoformat()
    keys = [f"photo-{number}.jpg" for number in range(count)]
    yield f"delete {count:,} files over S3", partial(delete_objects, S3Client(owner, "bucket"), keys)
    yield "rewind those deletions", partial(_rewind, owner, moment)
    undo = cluster.history.PreviewRewind(pb.PreviewRewindRequest(session_token=owner.token), timeout=TIMEOUT_S)
    yield "undo that rewind", partial(_rewind, owner, undo.moment)

    *members, pasted = batched((f"pupil{number}@example.org" for number in range(options.members)), MAX_ADDRESSES)
    for emails in members:
        _share(owner, folder_id, emails, notify=False)
    name = f"add {len(pasted)} people to a share, making {options.members:,}"
    yield name, partial(_share, owner, folder_id, pasted, notify=True)


def delete_objects(client: S3Client, keys: Sequence[str]) -> None:
    for batch in batched(keys, KEYS_PER_DELETION):
        if errors := client.delete_objects(Delete={"Objects": [{"Key": key} for key in batch]}).get("Errors"):
            raise RuntimeError(f"couldn't delete {errors[0]}")


def _rewind(user: GrpcUser, moment: str) -> None:
    request = pb.RewindRequest(session_token=user.token, moment=moment)
    while not (response := user.cluster.history.Rewind(request, timeout=TIMEOUT_S)).is_finished:
        request.rewind_id = response.rewind_id
    if response.left:
        raise RuntimeError(f"the rewind left {response.left} changes")


def _share(user: GrpcUser, folder_id: str, emails: Sequence[str], *, notify: bool) -> None:
    addresses = ", ".join(emails)
    request = pb.ShareWithListRequest(session_token=user.token, file_id=folder_id, addresses=addresses, notify=notify)
    user.cluster.sharing.ShareWithList(request, timeout=TIMEOUT_S)


def _folder_operations(cluster: LocalCluster, options: argparse.Namespace) -> Iterator[_Operation]:
    """Yield the operations on a folder of `options.rows` files and subfolders.

    Run each one before requesting the next.
    """
    owner = cluster.enroll("owner@example.org")
    member = cluster.enroll("member@example.org")
    shared_id = owner.mkdir("shared")
    owner.share(shared_id, member.email, "write")
    folder_id = owner.mkdir("photos", shared_id)
    subfolder_ids = [owner.mkdir(f"{number}", folder_id) for number in range(0, options.rows, FILES_PER_FOLDER)]
    say(f"generating {options.rows:,} files and folders …")
    _clone_photo(owner, subfolder_ids, options.rows - len(subfolder_ids))
    files, history, token = cluster.files, cluster.history, owner.token

    copy = pb.CopyFileRequest(session_token=token, file_id=folder_id, new_name="copy")
    if not options.moves_only:
        yield "copy a folder", partial(files.CopyFile, copy, timeout=TIMEOUT_S)
        _trash_each_file(owner, "/copy")
        empty = pb.EmptyTrashRequest(session_token=token)
        yield "empty a trash of individual files", partial(history.EmptyTrash, empty, timeout=TIMEOUT_S)
    if options.copy_only:
        return
    yield (
        "move it to another drive over WebDAV",
        partial(_move, DavClient(member), f"/shared/{owner.email}/shared/photos"),
    )
    recipient = cluster.enroll("recipient@example.org")
    accept = _offer_folder(member, "/moved", recipient, reader=owner)
    yield "transfer its ownership", partial(cluster.sharing.AnswerFolderOffer, accept, timeout=TIMEOUT_S)
    if options.moves_only:
        return

    restore = pb.RestoreFileRequest(session_token=token, file_id=folder_id)
    yield "restore it from the trash", partial(history.RestoreFile, restore, timeout=TIMEOUT_S)
    delete = pb.DeleteFileRequest(session_token=token, file_id=folder_id, permanent=True)
    yield "delete it permanently", partial(files.DeleteFile, delete, timeout=TIMEOUT_S)

    _trash_each_file(recipient, "/moved")
    remove = pb.RemoveUserRequest(
        admin_key=admin_key(cluster), user=recipient.email, confirmation=recipient.email, permanent=True
    )
    yield "delete an account with such a trash", partial(cluster.admin.RemoveUser, remove, timeout=TIMEOUT_S)


def _photo_operations(cluster: LocalCluster, options: argparse.Namespace) -> Iterator[_Operation]:
    user = cluster.enroll("photographer@example.org")
    marks = [
        pb.PhotoMarks(
            file_id=_clone_photo(user, [user.mkdir(f"{number}")], options.copies_of_each, padding=number),
            is_hidden=True,
        )
        for number in range(options.marked_photos)
    ]
    request = pb.ImportPhotoMarksRequest(session_token=user.token, photos=marks)
    name = f"import dates and flags for {options.marked_photos} photos with {options.copies_of_each} copies each"
    yield name, partial(cluster.files.ImportPhotoMarks, request, timeout=TIMEOUT_S)

    folder_id = user.mkdir("Takeout")
    _clone_photo(user, [folder_id], options.similar_names, name=TRUNCATED_NAME)
    content = json.dumps({"photoTakenTime": {"timestamp": "1500000000"}, "archived": True}).encode()
    name = f"upload a sidecar file matching {options.similar_names:,} photos"
    yield name, partial(user.upload, f"{TRUNCATED_NAME}.json", content, folder=folder_id)


def _clone_photo(user: GrpcUser, folder_ids: list[str], count: int, name: str = "photo-", padding: int = 0) -> str:
    """Fill folders with `count` identical photos, and return the ID of one. `padding` varies the file size."""
    cluster = user.cluster
    content = media_files.jpeg(size=(16, 16)) + bytes(padding)
    file_id: str = user.upload(f"{name}first.jpg", content, folder=folder_ids[0]).file_id
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM job WHERE kind = 'preview'"), what="the preview")
    large_folder.execute(cluster, large_folder.clone_statements(file_id, folder_ids, count - 1, name, cluster))
    return file_id


def _offer_folder(owner: GrpcUser, path: str, recipient: GrpcUser, reader: GrpcUser) -> pb.AnswerFolderOfferRequest:
    """Give a folder an editor, a reader and a link, and offer it. Return the request that accepts the offer."""
    folder_id = owner.resolve(path).folder.folder_id
    owner.link(folder_id)
    for member, permission in ((recipient, "write"), (reader, "read")):
        owner.share(folder_id, member.email, permission)
        member.answer(owner.email)
    request = pb.OfferFolderRequest(session_token=owner.token, folder_id=folder_id, recipient_email=recipient.email)
    offer = owner.cluster.sharing.OfferFolder(request, timeout=TIMEOUT_S).offer
    return pb.AnswerFolderOfferRequest(session_token=recipient.token, offer_id=offer.offer_id, answer="accept")


def _trash_each_file(user: GrpcUser, path: str) -> None:
    subfolders = user.ls(user.resolve(path).folder.folder_id).folders
    large_folder.execute(user.cluster, [large_folder.trash_each_statement(one.folder_id) for one in subfolders])


def _move(dav: DavClient, path: str) -> None:
    _request(dav, "MOVE", path, {"Destination": f"{dav.address}/moved"})


def _request(dav: DavClient, verb: str, path: str, headers: dict[str, str]) -> None:
    with requests.Session() as session:
        session.trust_env = False
        credentials = dav.user.email, dav.key
        session.request(
            verb, dav.address + path, headers=headers, auth=credentials, timeout=TIMEOUT_S
        ).raise_for_status()


def measure_one(cluster: LocalCluster, bystander: GrpcUser, name: str, operation: Callable[[], object]) -> Figures:
    write_times = cluster.logs / "write-times"
    _restart_gateway(cluster, write_times)
    _save(bystander)
    write_times.write_text("")
    # Writing 5 resets the process's peak memory.
    Path(f"/proc/{cluster.gateway.pid}/clear_refs").write_text("5")
    memory_before_mb = _peak_memory_mb(cluster)

    is_finished = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        longest_wait = pool.submit(_measure_longest_wait_s, bystander, is_finished)
        try:
            cpu_before_s, written_before = read_usage(cluster)
            began_s = time.monotonic()
            operation()
            reply_s = time.monotonic() - began_s
            cpu_s, written_bytes = read_usage(cluster)
            _wait_until_empty(cluster, BACKGROUND_WORK)
        finally:
            is_finished.set()
    return Figures(
        database="PostgreSQL" if cluster.database else "SQLite",
        operation=name,
        reply_s=reply_s,
        longest_wait_s=longest_wait.result(),
        longest_write_cpu_s=max(map(float, write_times.read_text().split()), default=0),
        extra_memory_mb=_peak_memory_mb(cluster) - memory_before_mb,
        cpu_s=cpu_s - cpu_before_s,
        written_mb=(written_bytes - written_before) / 1_000_000,
    )


def read_usage(cluster: LocalCluster) -> tuple[float, int]:
    """Return the CPU time of the gateway and PostgreSQL so far, and how much they have written to disk."""
    processes = [psutil.Process(cluster.gateway.pid)]
    if cluster.database:
        ((checkpointer_pid,),) = cluster.rows("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
        server = psutil.Process(psutil.Process(checkpointer_pid).ppid())
        processes += [server, *server.children()]
    cpu_s, written_bytes = 0.0, 0
    for process in processes:
        # Once a process has ended, its parent's figures include its own.
        with suppress(psutil.NoSuchProcess):
            cpu_s += sum(process.cpu_times()[:4])
            written_bytes += process.io_counters().write_bytes
    return cpu_s, written_bytes


def wait_for_change_log(cluster: LocalCluster) -> None:
    """Wait until generated rows have been sent to the change log, which isn't part of any measurement."""
    _wait_until_empty(cluster, "SELECT 1 FROM change_mark WHERE is_urgent LIMIT 1")


def _restart_gateway(cluster: LocalCluster, write_times: Path) -> None:
    wait_for_change_log(cluster)
    cluster.stop_gateway()
    if cluster.database:
        large_folder.execute(cluster, ["ANALYZE"])
    os.environ["WRITE_TIMES"] = str(write_times)
    cluster.start_gateway(launcher=LAUNCHER)


def _wait_until_empty(cluster: LocalCluster, query: str) -> None:
    deadline_s = time.monotonic() + TIMEOUT_S
    while cluster.rows(query):
        if time.monotonic() > deadline_s:
            raise TimeoutError(f"still not empty: {query}\n{cluster.tail()}")
        time.sleep(POLL_S)


def _save(user: GrpcUser) -> None:
    user.upload(f"{new_id()}.bin", os.urandom(SAVED_BYTES))


def _measure_longest_wait_s(bystander: GrpcUser, is_finished: threading.Event) -> float:
    """Save small files until the operation finishes, and return how long the slowest one took."""
    longest_s = 0.0
    while True:
        began_s = time.monotonic()
        _save(bystander)
        longest_s = max(longest_s, time.monotonic() - began_s)
        if is_finished.wait(BYSTANDER_PAUSE_S):
            return longest_s


def _peak_memory_mb(cluster: LocalCluster) -> float:
    status = Path(f"/proc/{cluster.gateway.pid}/status").read_text()
    return int(re.findall(r"^VmHWM:\s+(\d+) kB$", status, re.MULTILINE)[0]) * 1024 / 1_000_000
