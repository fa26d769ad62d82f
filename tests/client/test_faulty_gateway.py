"""Test transfers with a faulty gateway: no partial results are left behind, and lost connections are retried."""

from __future__ import annotations

import itertools
import os
import threading
import time
from itertools import accumulate
from types import SimpleNamespace
from typing import TYPE_CHECKING

import grpc
import pytest

from cloudgrpc.client.progress import Unwatched
from cloudgrpc.client.transfers import file_source as source_module
from cloudgrpc.client.transfers import retries
from cloudgrpc.client.transfers.file_source import SLOW_S, Pieces, source_of
from cloudgrpc.client.transfers.folder_upload import TreeUpload
from cloudgrpc.client.transfers.local_tree import LocalTree, plan
from cloudgrpc.client.transfers.parallel import BATCHES
from cloudgrpc.client.transfers.transfer import Transfers
from cloudgrpc.common.network.node_connections import Stopped
from cloudgrpc.common.network.rpc import PIECE_BYTES, SMALL_FILE_BYTES
from cloudgrpc.common.network.wire import split_data
from cloudgrpc.errors import (
    CloudError,
    ContentDiffers,
    FileChanged,
    GatewayUnreachable,
    InvalidField,
    LocalFile,
    NodesTooFew,
    QuorumMissed,
    QuotaExceeded,
    SessionEnded,
    UploadDiffers,
)
from cloudgrpc.gateway.actions.transfers.budget import MAX_CHUNKS_PER_ACCOUNT
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.servers.fake_gateway import DATA, FILE_ID, FakeGateway, RecordingProgressMeter, checksum_of, serving

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from cloudgrpc.client.session import Session


@pytest.fixture(autouse=True)
def _short_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(retries, "RETRY_PAUSES_S", (0.0, 0.0, 0.0))


@pytest.fixture
def fake() -> FakeGateway:
    return FakeGateway()


@pytest.fixture
def session(fake: FakeGateway) -> Iterator[Session]:
    with serving(fake) as opened:
        yield opened


@pytest.fixture
def transfers(session: Session) -> Transfers:
    return Transfers(session)


@pytest.fixture
def movie(tmp_path: Path) -> Path:
    path = tmp_path / "movie.bin"
    path.write_bytes(DATA)
    return path


@pytest.fixture
def output(tmp_path: Path) -> Path:
    folder = tmp_path / "output"
    folder.mkdir()
    return folder


@pytest.mark.parametrize("size", [0, 1, 1 << 20, (1 << 20) + 1, 4 << 20, (4 << 20) + 1])
def test_upload_of_any_size_arrives_intact(fake: FakeGateway, transfers: Transfers, tmp_path: Path, size: int) -> None:
    (tmp_path / "a").write_bytes(DATA[:size])
    progress = RecordingProgressMeter()
    uploaded = transfers.upload_file(tmp_path / "a", meter=progress)
    assert fake.kept["a"] == DATA[:size]
    assert (uploaded.size, uploaded.checksum, progress.total) == (size, checksum_of(DATA[:size]), size)


@pytest.mark.parametrize("size", [100, len(DATA)])
def test_upload_retries_lost_connection_with_same_request_id(
    fake: FakeGateway, transfers: Transfers, tmp_path: Path, size: int
) -> None:
    (tmp_path / "a").write_bytes(DATA[:size])
    fake.lost_connections = 2
    progress = RecordingProgressMeter()
    transfers.upload_file(tmp_path / "a", meter=progress)
    assert fake.kept["a"] == DATA[:size]
    assert len(fake.request_ids) == 3
    assert len(set(fake.request_ids)) == 1
    assert progress.total == size
    transfers.upload_file(tmp_path / "a")
    assert len(set(fake.request_ids)) == 2


def test_upload_fails_if_gateway_stays_unreachable(fake: FakeGateway, transfers: Transfers, movie: Path) -> None:
    fake.lost_connections = 100
    progress = RecordingProgressMeter()
    with pytest.raises(GatewayUnreachable):
        transfers.upload_file(movie, meter=progress)
    assert len(fake.request_ids) == 4
    assert progress.total == 0


def test_rejected_upload_is_not_retried(fake: FakeGateway, transfers: Transfers, movie: Path) -> None:
    fake.refusal = QuotaExceeded(name="movie.bin", needed="3 MB", left="1 MB", quota="1 MB")
    with pytest.raises(QuotaExceeded, match="only 1 MB"):
        transfers.upload_file(movie)
    assert len(fake.request_ids) == 1


def test_upload_retries_until_nodes_are_back(fake: FakeGateway, transfers: Transfers, movie: Path) -> None:
    fake.refusal, fake.refusals = NodesTooFew(online=1, quorum=2), 2
    transfers.upload_file(movie)
    assert fake.kept["movie.bin"] == DATA
    assert len(set(fake.request_ids)) == 1


@pytest.mark.parametrize("change", [1, -1, -len(DATA)])
def test_upload_is_discarded_if_file_size_changes(
    fake: FakeGateway, transfers: Transfers, movie: Path, change: int
) -> None:
    fake.while_receiving = lambda: os.truncate(movie, len(DATA) + change)
    with pytest.raises(FileChanged, match=r"movie\.bin"):
        transfers.upload_file(movie)
    assert not fake.kept


@pytest.mark.parametrize("is_rewritten", [False, True])
def test_growing_file_is_stored_only_if_existing_bytes_are_unchanged(
    fake: FakeGateway, session: Session, movie: Path, is_rewritten: bool
) -> None:
    class Growing(Unwatched):
        def moved(self, count: int) -> None:
            with movie.open("r+b") as file:
                file.write(b"another header" * is_rewritten)
                file.truncate(len(DATA) + 1)

    grown: dict[Path, int] = {}
    transfers = Transfers(session, on_grown=grown.__setitem__)
    if is_rewritten:
        with pytest.raises(FileChanged):
            transfers.upload_file(movie, meter=Growing())
        assert not fake.kept
    else:
        transfers.upload_file(movie, meter=Growing())
        assert (fake.kept["movie.bin"], grown) == (DATA, {movie: len(DATA)})


def test_upload_checksum_mismatch_is_reported(fake: FakeGateway, transfers: Transfers, movie: Path) -> None:
    fake.checksum = checksum_of(b"something else")
    with pytest.raises(UploadDiffers):
        transfers.upload_file(movie)


def test_download_is_verified_and_uses_name_from_gateway(transfers: Transfers, output: Path) -> None:
    progress = RecordingProgressMeter()
    downloaded = transfers.download_file(FILE_ID, output, progress)
    assert downloaded.path == output / "movie.bin"
    assert downloaded.path.read_bytes() == DATA
    assert progress.total == len(DATA)
    assert [path.name for path in output.iterdir()] == ["movie.bin"]


def test_interrupted_download_resumes_from_last_offset(fake: FakeGateway, transfers: Transfers, output: Path) -> None:
    fake.lost_connections = 2
    progress = RecordingProgressMeter()
    transfers.download_file(FILE_ID, output / "mine", progress)
    assert (output / "mine").read_bytes() == DATA
    assert fake.asked == [(0, 0), (1 << 20, 3), (2 << 20, 3)], "of the version that it began with"
    assert min(progress.steps) > 0, "no byte came twice"
    assert progress.total == len(DATA)


def _wrong_checksum(fake: FakeGateway) -> None:
    fake.checksum = checksum_of(b"something else")


def _no_checksum(fake: FakeGateway) -> None:
    fake.checksum = " "


def _too_short(fake: FakeGateway) -> None:
    fake.sent_size += 1


def _too_long(fake: FakeGateway) -> None:
    fake.sent_size -= 1


def _malicious_name(fake: FakeGateway) -> None:
    fake.sent_name = "../movie.bin"


def _unreachable(fake: FakeGateway) -> None:
    fake.lost_connections = 100


def _session_expired(fake: FakeGateway) -> None:
    fake.refusal = SessionEnded()


@pytest.mark.parametrize(
    ("fault", "error"),
    [
        (_wrong_checksum, ContentDiffers),
        (_no_checksum, ContentDiffers),
        (_too_short, ContentDiffers),
        (_too_long, ContentDiffers),
        (_malicious_name, InvalidField),
    ],
)
def test_invalid_download_leaves_no_partial_file_and_keeps_existing_file(
    fake: FakeGateway,
    transfers: Transfers,
    output: Path,
    fault: Callable[[FakeGateway], None],
    error: type[CloudError],
) -> None:
    (output / "movie.bin").write_bytes(b"older")
    fault(fake)
    progress = RecordingProgressMeter()
    with pytest.raises(error):
        transfers.download_file(FILE_ID, output, progress)
    assert {path.name: path.read_bytes() for path in output.iterdir()} == {"movie.bin": b"older"}
    assert [path.name for path in output.parent.iterdir()] == ["output"]
    assert progress.total == 0
    # A download that exceeds its announced size must stop there, or it could fill the disk.
    assert all(moved <= fake.sent_size for moved in accumulate(progress.steps))


@pytest.mark.parametrize(("fault", "error"), [(_unreachable, GatewayUnreachable), (_session_expired, SessionEnded)])
def test_interrupted_download_keeps_partial_file_and_existing_file(
    fake: FakeGateway,
    transfers: Transfers,
    output: Path,
    fault: Callable[[FakeGateway], None],
    error: type[CloudError],
) -> None:
    (output / "movie.bin").write_bytes(b"older")
    fault(fake)
    with pytest.raises(error):
        transfers.download_file(FILE_ID, output)
    part = output / f".movie.bin.{FILE_ID[:8]}v3.part"
    assert {path.name for path in output.iterdir()} == {"movie.bin", part.name}
    assert (output / "movie.bin").read_bytes() == b"older"
    kept = part.read_bytes()
    assert kept
    assert DATA.startswith(kept)
    assert transfers.kept_parts() == len(kept)


def test_download_supports_maximum_name_length(fake: FakeGateway, transfers: Transfers, output: Path) -> None:
    fake.sent_name = "é" * 127 + "x"
    assert transfers.download_file(FILE_ID, output).path.read_bytes() == DATA


def test_download_to_missing_folder_reports_its_path(transfers: Transfers, output: Path) -> None:
    with pytest.raises(LocalFile, match="missing"):
        transfers.download_file(FILE_ID, output / "missing" / "movie.bin")


def test_upload_rejects_non_regular_file(transfers: Transfers, output: Path) -> None:
    os.mkfifo(output / "pipe")
    with pytest.raises(LocalFile, match="isn't a regular file"):
        transfers.upload_file(output / "pipe")


def test_tree_upload_continues_after_file_error_but_stops_if_session_expires(
    fake: FakeGateway, session: Session, output: Path
) -> None:
    for number in range(100):
        (output / f"{number}").write_bytes(b"x")
    tree = plan(list(output.iterdir()), "", "", is_recursive=False)
    (output / "7").unlink()
    outcome = TreeUpload(session, Transfers(session), Unwatched()).run(tree)
    assert (outcome.files, len(fake.kept), [str(output / "7") in str(error) for error in outcome.failures]) == (
        99,
        99,
        [True],
    )
    fake.refusal = SessionEnded()
    outcome = TreeUpload(session, Transfers(session), Unwatched()).run(tree)
    assert [type(error) for error in outcome.failures] == [SessionEnded]
    assert len(fake.batches) < 2 + 2 * BATCHES


@pytest.fixture
def small_files(output: Path) -> LocalTree:
    """Create a hundred small files, and return the plan to upload them."""
    for number in range(100):
        (output / f"{number}").write_bytes(b"x" * number)
    return plan(sorted(output.iterdir()), "", "", is_recursive=False)


def test_small_files_are_batched_and_large_files_are_sent_individually(
    fake: FakeGateway, session: Session, output: Path, small_files: LocalTree
) -> None:
    (output / "large").write_bytes(DATA[: SMALL_FILE_BYTES + 1])
    tree = plan(list(output.iterdir()), "", "", is_recursive=False)
    meter = RecordingProgressMeter()
    outcome = TreeUpload(session, Transfers(session), meter).run(tree)
    assert (outcome.files, outcome.size, outcome.failures) == (101, tree.size, [])
    assert meter.total == tree.size
    assert fake.kept == {path.name: path.read_bytes() for path in output.iterdir()}
    assert (sorted(map(len, fake.batches)), len(fake.request_ids)) == ([36, 64], 1)
    ids = [*itertools.chain.from_iterable(fake.batches), *fake.request_ids]
    assert len(set(ids)) == 101
    assert all(ids)


def test_batches_respect_size_limit(fake: FakeGateway, session: Session, output: Path) -> None:
    for number in range(9):
        (output / f"{number}").write_bytes(DATA[:SMALL_FILE_BYTES])
    tree = plan(list(output.iterdir()), "", "", is_recursive=False)
    assert TreeUpload(session, Transfers(session), Unwatched()).run(tree).files == 9
    assert sorted(map(len, fake.batches)) == [1, 4, 4]


def test_timeouts_allow_for_concurrent_uploads_on_slow_connection(
    fake: FakeGateway, session: Session, output: Path
) -> None:
    sizes = {"batch": SMALL_FILE_BYTES, "photo": SMALL_FILE_BYTES + 1, "larger photo": PIECE_BYTES}
    for name, size in sizes.items():
        for number in range(4):
            (output / f"{name} {number}").write_bytes(DATA[:size])
    tree = plan(list(output.iterdir()), "", "", is_recursive=False)
    assert TreeUpload(session, Transfers(session), Unwatched()).run(tree).files == 12
    for name, size in sizes.items():
        files_per_request = 4 if name == "batch" else 1
        assert fake.patience_s[f"{name} 0"] > size * files_per_request / (5 << 10), (
            f"{name}: at 5 KiB/s, the share of one"
        )


def test_concurrent_large_uploads_stay_within_gateway_limit_per_account(
    fake: FakeGateway, session: Session, output: Path
) -> None:
    """The gateway accepts only a few concurrent chunks per account, and rejects any that wait too long."""
    for number in range(12):
        (output / f"photo {number}").write_bytes(DATA[: SMALL_FILE_BYTES + 1])
    in_flight, maximum, changed = 0, 0, threading.Condition()

    def receive() -> None:
        nonlocal in_flight, maximum
        with changed:
            in_flight += 1
            maximum = max(maximum, in_flight)
            changed.notify_all()
            changed.wait_for(lambda: maximum > 1, 5)
        time.sleep(0.05)  # lets more uploads start if the limit doesn't work
        with changed:
            in_flight -= 1

    fake.while_receiving = receive
    tree = plan(list(output.iterdir()), "", "", is_recursive=False)
    assert TreeUpload(session, Transfers(session), Unwatched()).run(tree).files == 12
    assert 2 <= maximum <= MAX_CHUNKS_PER_ACCOUNT


def test_single_small_file_is_not_batched(fake: FakeGateway, session: Session, output: Path) -> None:
    (output / "a").write_bytes(b"x")
    (output / "large").write_bytes(DATA)
    tree = plan(list(output.iterdir()), "", "", is_recursive=False)
    assert TreeUpload(session, Transfers(session), Unwatched()).run(tree).files == 2
    assert (fake.batches, len(fake.request_ids)) == ([], 2)


def test_errors_in_batch_are_reported_per_file(
    fake: FakeGateway, session: Session, output: Path, small_files: LocalTree
) -> None:
    (output / "7").unlink()
    (output / "8").write_bytes(DATA)  # the file has grown since the upload was planned
    fake.refused_names = {"9": [QuotaExceeded(name="9", needed="9 bytes", left="none", quota="1 GB")]}
    outcome = TreeUpload(session, Transfers(session), Unwatched()).run(small_files)
    assert (outcome.files, len(fake.kept)) == (98, 98)
    assert fake.kept["8"] == DATA
    messages = {type(error): str(error) for error in outcome.failures}
    assert messages.keys() == {LocalFile, QuotaExceeded}
    assert str(output / "7") in messages[LocalFile]
    assert str(output / "9") in messages[QuotaExceeded]


def test_same_batch_is_resent_after_lost_response(fake: FakeGateway, session: Session, small_files: LocalTree) -> None:
    fake.lost_connections = 1
    meter = RecordingProgressMeter()
    outcome = TreeUpload(session, Transfers(session), meter).run(small_files)
    assert (outcome.files, outcome.failures) == (100, [])
    assert len(fake.batches) == 3
    assert len({tuple(batch) for batch in fake.batches}) == 2
    assert meter.total == small_files.size


def test_batch_retry_resends_only_files_that_missed_quorum(
    fake: FakeGateway, session: Session, small_files: LocalTree
) -> None:
    fake.refused_names = {"7": [QuorumMissed(stored=1, quorum=2)] * 2, "8": [QuorumMissed(stored=1, quorum=2)] * 10}
    outcome = TreeUpload(session, Transfers(session), Unwatched()).run(small_files)
    assert (outcome.files, [type(error) for error in outcome.failures]) == (99, [QuorumMissed])
    assert sorted(map(len, fake.batches))[-2:] == [36, 64]
    # 2 retries of "7" and 5 of "8", whose count resets when "7" succeeds
    assert sum(map(len, fake.batches)) == 100 + 2 + 5


def test_batch_checksum_mismatch_is_reported(fake: FakeGateway, session: Session, small_files: LocalTree) -> None:
    fake.checksum = checksum_of(b"other")
    outcome = TreeUpload(session, Transfers(session), Unwatched()).run(small_files)
    assert outcome.files == 0
    assert [type(error) for error in outcome.failures] == [UploadDiffers] * 100


def test_cancelled_upload_does_not_wait_for_batch_response(
    fake: FakeGateway, session: Session, small_files: LocalTree
) -> None:
    waiting, proceed, responded = threading.Event(), threading.Event(), threading.Event()

    def receive() -> None:
        waiting.set()
        proceed.wait(60)
        responded.set()

    fake.while_receiving = receive
    transfers = Transfers(session)
    threading.Thread(target=lambda: waiting.wait(60) and transfers.cancel(), daemon=True).start()
    with pytest.raises((Stopped, grpc.FutureCancelledError)):
        TreeUpload(session, transfers, Unwatched()).run(small_files)
    assert not responded.is_set()
    proceed.set()


def test_message_size_adapts_to_connection_speed_and_aligns_with_chunks(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    clock = 0.0
    monkeypatch.setattr(source_module, "time", SimpleNamespace(monotonic=lambda: clock))
    path = tmp_path / "film"
    path.write_bytes(bytes(20 << 20))
    with source_of(path) as source:
        messages = Pieces(source, 0, source.size, lambda _: None).after(b"head")
        next(messages)
        lengths = []
        for number, message in enumerate(messages):
            lengths.append(len(split_data(message)[0]) >> 10)
            if number in {5, 6}:
                clock += SLOW_S + 0.05
    assert lengths[:6] == [256, 512, 1024, 2048, 256, 4096]
    assert lengths[6:8] == [2048, 1024], "on a slow line they shrink again"
    ends = set(accumulate(lengths))
    assert {4096, 8192, 12288, 16384, 20480} <= ends


class CorruptingBatchGateway(FakeGateway):
    """A gateway that sends each file's ID as its content, but always with the checksum of "right"."""

    def DownloadFiles(  # noqa: N802 - gRPC's name
        self, request: pb.DownloadFilesRequest, context: grpc.ServicerContext
    ) -> pb.DownloadFilesResponse:
        info = pb.FileInfo(file_size=len(b"right"), checksum=checksum_of(b"right"), version=1)
        files = [pb.DownloadedFile(file_id=name, info=info, content=name.encode()) for name in request.file_ids]
        return pb.DownloadFilesResponse(files=files)


def test_batch_download_never_replaces_file_with_corrupt_content(output: Path) -> None:
    paths = [output / "right", output / "wrong"]
    for path in paths:
        path.write_bytes(b"older")
    with serving(CorruptingBatchGateway()) as session:
        _, corrupt = Transfers(session).download_together([(pb.FileEntry(file_id=path.name), path) for path in paths])
    assert corrupt is None
    assert {path.name: path.read_bytes() for path in output.iterdir()} == {"right": b"right", "wrong": b"older"}
