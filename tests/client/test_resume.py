"""Test that interrupted uploads and downloads resume, transferring only missing parts and verifying the whole file."""

from __future__ import annotations

import fcntl
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from io import BytesIO
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.client.transfers import retries
from cloudgrpc.client.transfers.file_download import Extent
from cloudgrpc.client.transfers.partial_file import is_part
from cloudgrpc.client.transfers.transfer import Transfers
from cloudgrpc.common.network.node_connections import Stopped
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import ContentDiffers, FileChanged, GatewayUnreachable, UploadDiffers, UploadEnded
from support.servers.fake_gateway import (
    DATA,
    FILE_ID,
    FakeGateway,
    FakeUploads,
    RecordingProgressMeter,
    checksum_of,
    serving,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from cloudgrpc.client.session import Session

FILM = os.urandom(5 * CHUNK_BYTES + 5)
LAST_CHUNK = 5  # zero-based index of the last chunk
MIB = 1 << 20


@pytest.fixture(autouse=True)
def _short_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(retries, "RETRY_PAUSES_S", (0.0, 0.0, 0.0))


@pytest.fixture
def fake() -> FakeGateway:
    return FakeGateway()


@pytest.fixture
def uploads() -> FakeUploads:
    return FakeUploads()


@pytest.fixture
def session(fake: FakeGateway, uploads: FakeUploads) -> Iterator[Session]:
    with serving(fake, uploads) as opened:
        yield opened


@pytest.fixture
def transfers(session: Session) -> Transfers:
    return Transfers(session)


@pytest.fixture
def film(tmp_path: Path) -> Path:
    path = tmp_path / "film.bin"
    path.write_bytes(FILM)
    return path


@pytest.fixture
def output(tmp_path: Path) -> Path:
    folder = tmp_path / "output"
    folder.mkdir()
    return folder


# Uploads


def test_large_upload_outlasts_retry_limit_while_making_progress(
    uploads: FakeUploads, transfers: Transfers, film: Path
) -> None:
    uploads.lost_connections = 5
    progress = RecordingProgressMeter()
    uploaded = transfers.upload_file(film, meter=progress)
    assert uploads.puts == [(first, 6 - first) for first in range(6)], "each goes on where the one before broke off"
    assert uploads.content("0" * 32) == FILM
    assert (uploaded.size, progress.total, progress.kept_bytes) == (len(FILM), len(FILM), 0)
    assert transfers.kept_uploads() == []


def test_upload_fails_if_gateway_stays_unreachable_and_resumes_later(
    uploads: FakeUploads, session: Session, film: Path
) -> None:
    interrupted = Transfers(session)
    uploads.while_receiving = lambda: setattr(uploads, "is_away", len(uploads.chunks["0" * 32]) == 2)
    with pytest.raises(GatewayUnreachable):
        interrupted.upload_file(film)
    uploads.while_receiving = lambda: None
    uploads.is_away = False
    (kept,) = interrupted.kept_uploads()
    assert (kept.path, kept.stored_bytes, kept.size) == (film, 2 * CHUNK_BYTES, len(FILM))

    resumed, progress = Transfers(session), RecordingProgressMeter()
    uploaded = resumed.upload_file(film, meter=progress, unfinished=resumed.unfinished())
    assert uploads.puts[-1] == (2, 4)
    assert uploads.content("0" * 32) == FILM
    assert len(uploads.begin_requests) == 1
    assert (uploaded.kept_bytes, progress.kept_bytes, progress.total) == (8 * MIB, 8 * MIB, len(FILM) - 8 * MIB)


def test_resumed_upload_sends_only_missing_chunks_but_hashes_whole_file(
    uploads: FakeUploads, transfers: Transfers, film: Path
) -> None:
    uploads.is_away = True
    with pytest.raises(GatewayUnreachable):
        transfers.upload_file(film)
    uploads.is_away = False
    for position in (0, 2, 3, LAST_CHUNK):
        uploads.chunks["0" * 32][position] = FILM[position * CHUNK_BYTES : (position + 1) * CHUNK_BYTES]
    transfers.upload_file(film, unfinished=transfers.unfinished())
    assert uploads.puts == [(1, 1), (4, 1)]
    assert uploads.answers["0" * 32].checksum == checksum_of(FILM)


def test_upload_starts_from_scratch_unless_asked_to_resume(
    uploads: FakeUploads, transfers: Transfers, film: Path
) -> None:
    transfers.upload_file(film)
    transfers.upload_file(film)
    assert len(uploads.answers) == 2


def test_upload_is_not_resumed_if_mtime_folder_or_name_differs(
    uploads: FakeUploads, transfers: Transfers, film: Path
) -> None:
    uploads.is_away = True
    with pytest.raises(GatewayUnreachable):
        transfers.upload_file(film)
    uploads.is_away = False
    film.write_bytes(FILM)  # same content, but a new modification time
    transfers.upload_file(film, unfinished=transfers.unfinished())
    transfers.upload_file(film, "f" * 32, unfinished=transfers.unfinished())
    other = film.with_name("other.bin")
    film.rename(other)
    transfers.upload_file(other, unfinished=transfers.unfinished())
    assert sorted(uploads.answers) == [f"{number:032x}" for number in (1, 2, 3)]


def test_lost_response_does_not_create_second_version(uploads: FakeUploads, transfers: Transfers, film: Path) -> None:
    uploads.lost_answers = 2
    assert transfers.upload_file(film).file_id == FILE_ID
    assert len(uploads.begin_requests) == len(uploads.puts) == 1


def _grow(film: Path) -> None:
    with film.open("ab") as file:
        file.write(b"x")


def _touch(film: Path) -> None:
    os.utime(film, (1, 1))


@pytest.mark.parametrize("change", [_grow, _touch])
def test_upload_is_aborted_if_file_changes(
    uploads: FakeUploads, transfers: Transfers, film: Path, change: Callable[[Path], None]
) -> None:
    uploads.while_receiving = lambda: change(film)
    with pytest.raises(FileChanged):
        transfers.upload_file(film)
    assert uploads.dropped == ["0" * 32]
    assert not uploads.answers
    assert transfers.kept_uploads() == []


def test_resumed_upload_detects_changed_content_with_same_mtime(
    uploads: FakeUploads, transfers: Transfers, film: Path
) -> None:
    """The file's content changes after the interruption, but its size and modification time don't."""
    uploads.while_receiving = lambda: setattr(uploads, "is_away", True)
    with pytest.raises(GatewayUnreachable):
        transfers.upload_file(film)
    uploads.while_receiving, uploads.is_away = lambda: None, False
    state = film.stat()
    with film.open("r+b") as file:
        file.write(b"other")
    os.utime(film, ns=(state.st_atime_ns, state.st_mtime_ns))
    with pytest.raises(UploadDiffers):
        transfers.upload_file(film, unfinished=transfers.unfinished())
    assert not uploads.answers


def test_upload_aborted_by_someone_else_is_not_restarted(
    uploads: FakeUploads, transfers: Transfers, film: Path
) -> None:
    uploads.while_receiving = lambda: uploads.dropped.append("0" * 32)
    uploads.lost_connections = 1
    with pytest.raises(UploadEnded):
        transfers.upload_file(film)
    assert len(uploads.begin_requests) == 1


def test_upload_taken_over_by_another_process_is_not_aborted(
    uploads: FakeUploads, transfers: Transfers, film: Path
) -> None:
    uploads.refusal = UploadEnded()
    with pytest.raises(UploadEnded):
        transfers.upload_file(film)
    assert uploads.dropped == []


def test_interrupted_upload_with_no_stored_chunks_is_aborted(
    uploads: FakeUploads, transfers: Transfers, film: Path
) -> None:
    """If it were kept for resuming, the empty upload would reserve quota for days."""
    uploads.is_away = True
    with pytest.raises(GatewayUnreachable):
        transfers.upload_file(film)
    uploads.is_away = False
    assert transfers.kept_uploads() == []
    assert uploads.dropped == ["0" * 32]


def test_interrupted_upload_is_aborted_if_begin_request_got_no_response(
    uploads: FakeUploads, transfers: Transfers, film: Path
) -> None:
    uploads.lost_begins = 4
    with pytest.raises(GatewayUnreachable):
        transfers.upload_file(film)
    assert len(uploads.begin_requests) == 1, "all tries are one upload"
    assert transfers.kept_uploads() == []
    assert uploads.dropped == ["0" * 32]


# Downloads


def write_partial_file(output: Path, data: bytes, version: int = 3) -> Path:
    """Create a partial file, as left by an earlier download."""
    part = output / f".movie.bin.{FILE_ID[:8]}v{version}.part"
    part.write_bytes(data)
    return part


@pytest.mark.parametrize("size", [1, MIB, 2 * MIB + 7, len(DATA)])
def test_download_resumes_from_partial_file_of_earlier_process(
    fake: FakeGateway, transfers: Transfers, output: Path, size: int
) -> None:
    write_partial_file(output, DATA[:size])
    progress = RecordingProgressMeter()
    downloaded = transfers.download_file(FILE_ID, output, progress)
    assert downloaded.path.read_bytes() == DATA
    assert fake.asked == [(0, 0), (size, 3)]
    assert (downloaded.kept_bytes, progress.kept_bytes, progress.total) == (size, size, len(DATA) - size)
    assert [path.name for path in output.iterdir()] == ["movie.bin"]


@pytest.mark.parametrize("left", [b"other", DATA + b"x", b"\0" * len(DATA)])
def test_corrupt_partial_file_is_discarded_and_download_restarts(
    fake: FakeGateway, transfers: Transfers, output: Path, left: bytes
) -> None:
    write_partial_file(output, left)
    progress = RecordingProgressMeter()
    assert transfers.download_file(FILE_ID, output, progress).path.read_bytes() == DATA
    assert [path.name for path in output.iterdir()] == ["movie.bin"]
    assert fake.asked[-1] == (0, 3 if len(fake.asked) > 1 else 0)
    assert progress.total + progress.kept_bytes == len(DATA)


def test_download_fails_if_content_is_still_wrong_after_restart(
    fake: FakeGateway, transfers: Transfers, output: Path
) -> None:
    write_partial_file(output, DATA[:5])
    fake.checksum = checksum_of(b"something else")
    with pytest.raises(ContentDiffers):
        transfers.download_file(FILE_ID, output)
    assert len(fake.asked) == 3
    assert list(output.iterdir()) == []


def test_large_download_discards_partial_files_of_other_versions(
    fake: FakeGateway, transfers: Transfers, output: Path
) -> None:
    fake.sent, fake.sent_size = FILM, len(FILM)
    write_partial_file(output, b"older", version=2)
    write_partial_file(output, b"newer", version=4)
    transfers.download_file(FILE_ID, output)
    assert [path.name for path in output.iterdir()] == ["movie.bin"]


def test_concurrent_downloads_of_same_file_do_not_interfere(
    fake: FakeGateway, transfers: Transfers, output: Path
) -> None:
    part = write_partial_file(output, DATA[:100])
    with part.open("r+b") as locked:
        fcntl.flock(locked, fcntl.LOCK_EX)
        assert transfers.download_file(FILE_ID, output).path.read_bytes() == DATA
        assert fake.asked == [(0, 0)]
        assert part.read_bytes() == DATA[:100]
    with ThreadPoolExecutor(8) as threads:
        for done in [threads.submit(transfers.download_file, FILE_ID, output) for _ in range(16)]:
            done.result()
    assert (output / "movie.bin").read_bytes() == DATA
    assert [path.name for path in output.iterdir()] == ["movie.bin"]


def test_partial_file_completed_just_before_locking_is_not_written_to(
    fake: FakeGateway, transfers: Transfers, output: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Another process finishes the download just before this one locks the partial file."""
    part = write_partial_file(output, DATA)
    lock = fcntl.flock

    def finish_then_lock(handle: int, operation: int) -> None:
        if part.exists() and not (output / "movie.bin").exists():
            part.rename(output / "movie.bin")
        lock(handle, operation)

    monkeypatch.setattr(fcntl, "flock", finish_then_lock)
    transfers.download_file(FILE_ID, output)
    assert fake.asked == [(0, 0)], "nothing of it was taken for the beginning of a download"
    assert (output / "movie.bin").read_bytes() == DATA
    assert [path.name for path in output.iterdir()] == ["movie.bin"]


@pytest.mark.parametrize("kind", ["link", "folder", "fifo"])
def test_non_regular_file_at_partial_path_is_left_alone(
    transfers: Transfers, output: Path, tmp_path: Path, kind: str
) -> None:
    elsewhere = tmp_path / "elsewhere"
    elsewhere.write_bytes(b"precious")
    part = output / f".movie.bin.{FILE_ID[:8]}v3.part"
    if kind == "link":
        part.symlink_to(elsewhere)
    elif kind == "folder":
        part.mkdir()
    else:
        os.mkfifo(part)
    assert transfers.download_file(FILE_ID, output).path.read_bytes() == DATA
    assert elsewhere.read_bytes() == b"precious"
    assert {path.name for path in output.iterdir()} == {"movie.bin", part.name}


def test_interrupted_concurrent_download_leaves_no_second_partial_file(
    fake: FakeGateway, transfers: Transfers, output: Path
) -> None:
    """Another process has locked the usual partial file, so this download uses one that can't be found later."""
    fake.lost_connections = 100
    part = write_partial_file(output, DATA[:100])
    with part.open("r+b") as locked:
        fcntl.flock(locked, fcntl.LOCK_EX)
        with pytest.raises(GatewayUnreachable):
            transfers.download_file(FILE_ID, output)
    assert list(output.iterdir()) == [part]
    assert transfers.kept_parts() == 0


def test_ctrl_c_keeps_partial_file(fake: FakeGateway, transfers: Transfers, output: Path) -> None:
    class Interrupting(RecordingProgressMeter):
        def moved(self, count: int) -> None:
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        transfers.download_file(FILE_ID, output, Interrupting())
    assert [is_part(path.name) for path in output.iterdir()] == [True]
    transfers.download_file(FILE_ID, output)
    assert fake.asked[-1] == (MIB, 3)


def test_range_download_resumes_after_lost_connection(fake: FakeGateway, transfers: Transfers) -> None:
    fake.lost_connections = 2
    out = BytesIO()
    transfers.copy_out(transfers.reader(FILE_ID), out, Extent(10))
    assert out.getvalue() == DATA[10:]
    assert [offset for offset, _ in fake.asked] == [10, 10 + MIB, 10 + 2 * MIB]


def test_streamed_download_of_whole_file_is_verified(fake: FakeGateway, transfers: Transfers) -> None:
    fake.checksum = checksum_of(b"something else")
    with pytest.raises(ContentDiffers):
        transfers.copy_out(transfers.reader(FILE_ID), BytesIO(), Extent())


def test_cancel_stops_transfers_in_all_threads(
    fake: FakeGateway, uploads: FakeUploads, transfers: Transfers, film: Path, output: Path
) -> None:
    """This lets Ctrl-C stop a multi-file transfer without waiting for each file."""
    started, proceed = threading.Event(), threading.Event()

    def wait() -> None:
        started.set()
        proceed.wait(20)

    uploads.while_receiving = wait
    with ThreadPoolExecutor(1) as threads:
        upload = threads.submit(transfers.upload_file, film)
        started.wait(20)
        transfers.cancel()
        assert upload.exception(10) is not None
        proceed.set()
    with pytest.raises(Stopped):
        transfers.download_file(FILE_ID, output)
