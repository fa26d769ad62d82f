"""Test a cluster with real files: upload, verify, kill a node, verify again, and wait for repair."""

from __future__ import annotations

import filecmp
import os
import queue
import secrets
import shutil
import sys
import tempfile
import time
from collections import Counter
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Protocol, cast

import grpc

import cloudgrpc
from cloudgrpc.client.payments import tiers
from cloudgrpc.client.places import Places, WorkingFolder
from cloudgrpc.client.progress import Unwatched
from cloudgrpc.client.session import Gateway, Session
from cloudgrpc.client.transfers.folder_download import TreeDownload, tree_into
from cloudgrpc.client.transfers.folder_upload import TreeUpload
from cloudgrpc.client.transfers.local_tree import plan
from cloudgrpc.client.transfers.transfer import Transfers
from cloudgrpc.common.network import rpc
from cloudgrpc.common.trust.identity import node_identity
from cloudgrpc.core.backups.node_backups import is_piece
from cloudgrpc.core.photos.media import detect_kind
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import Exit, PoolPromised, SelfTestFailed
from cloudgrpc.gateway.decoder.samples import SAMPLES
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import NodeServiceStub

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from cloudgrpc.core.encryption.rotation import AnySecret

BIG_BYTES = 256 << 20

# The program's own files are only uploaded if they're no larger than this.
SMALL_BYTES = 256 << 10

BLOCK_BYTES = 4 << 20
COPIES = 2
# Timeout for receiving a sign-in code, and also for each page of a node's chunk list.
CODE_S = 10.0
# How long to wait for the next restored copy, and for each preview. The total time depends on the machine.
REPAIR_S = 120.0
PREVIEWS_S = 60.0
FREE_STORAGE_S = 120.0
LOOK_S = 0.5


class Child(Protocol):
    def kill(self) -> None: ...


class Plan(Protocol):
    @property
    def gateway(self) -> str: ...

    @property
    def node_ports(self) -> dict[str, int]: ...


class Trust(Protocol):
    @property
    def client_tls(self) -> rpc.Tls: ...

    @property
    def gateway(self) -> rpc.Tls:
        """Return the certificate and key that the gateway presents to nodes.

        The self-test uses them to call the nodes.
        """


class Cluster(Protocol):
    """The parts of a demo cluster that the self-test needs."""

    codes: queue.Queue[tuple[str, str]]

    @property
    def plan(self) -> Plan: ...

    @property
    def trust(self) -> Trust | None:
        """The cluster's certificates, or None if all connections are plaintext."""

    @property
    def nodes(self) -> Mapping[str, Child]: ...


def run(cluster: Cluster, secret: AnySecret) -> int:
    """Run all steps of the test, and return the exit code.

    Raises: SelfTestFailed, or the error of the step that failed.
    """
    started = time.monotonic()
    with (
        tempfile.TemporaryDirectory(prefix="cloudgrpc-self-test-") as scratch,
        Gateway(cluster.plan.gateway, cluster.trust.client_tls if cluster.trust else None) as gateway,
    ):
        test = _SelfTest(cluster, secret, gateway, Path(scratch))
        test.run()
    print(f"Self-test passed in {time.monotonic() - started:.0f} s.", flush=True)
    return Exit.OK


class _SelfTest:
    def __init__(self, cluster: Cluster, secret: AnySecret, gateway: Gateway, scratch: Path) -> None:
        self._cluster = cluster
        self._gateway = gateway
        self._scratch = scratch
        self._session = Session(gateway, "")
        self._nodes = _NodeInspector(cluster.plan.node_ports, secret, cluster.trust)
        self._step = 0

    def run(self) -> None:
        self._enroll()
        source, big = self._make_files()
        self._upload_folder(source)
        self._upload_big(big)
        self._wait_for_previews(source)
        self._download_and_verify("verified every byte", source, big)
        lost = self._kill_fullest_node()
        self._download_and_verify(f"verified every byte again with {lost} down", source, big)
        self._wait_for_repair(lost)
        self._download_and_verify("verified every byte again", source, big)

    def _enroll(self) -> None:
        """Create the test account through the real sign-in flow, using the code from the demo cluster."""
        with self._report_step() as report:
            email = f"self-test-{secrets.token_hex(4)}@example.com"
            auth = self._gateway.auth
            call = self._gateway.call
            call(auth.SendOTP, pb.SendOTPRequest(email=email))
            proof = call(auth.VerifyOTP, pb.VerifyOTPRequest(email=email, otp=self._wait_for_code(email)))
            request = pb.EnrollRequest(email=email, full_name="Self Test", verification_token=proof.verification_token)
            wait_for_free_storage(lambda: self._try_sign_up(request))
            report.append(f"created account {email}")

    def _try_sign_up(self, request: pb.EnrollRequest) -> int:
        """Create the account unless it exists, and return its quota in bytes. Raises: PoolPromised."""
        if not self._session.token:
            self._session = Session(self._gateway, self._gateway.call(self._gateway.auth.Enroll, request).session_token)
        return tiers(self._gateway, self._session.token).quota_bytes

    def _make_files(self) -> tuple[Path, Path]:
        """Copy the program's own files, and create a big file of random bytes. Return both paths."""
        source = self._scratch / "cloudgrpc"
        big = self._scratch / "big.bin"
        # In an executable, `_MEIPASS` is the folder that PyInstaller unpacks into. It holds libraries of various sizes,
        # not the source code.
        program_folder = getattr(sys, "_MEIPASS", Path(cloudgrpc.__file__).parent)
        shutil.copytree(program_folder, source, ignore=_list_ignored_files)
        for name, sample in SAMPLES.items():
            (source / name).write_bytes(sample)
        with big.open("wb") as file:
            for _ in range(BIG_BYTES // BLOCK_BYTES):
                file.write(os.urandom(BLOCK_BYTES))
        return source, big

    def _upload_folder(self, source: Path) -> None:
        """Upload the folder of small files like `upload -r`, and report the rate. Raise the first failure."""
        with self._report_step() as report:
            started = time.monotonic()
            outcome = TreeUpload(self._session, Transfers(self._session), Unwatched()).run(
                plan([source], "/", "", is_recursive=True)
            )
            for error in outcome.failures:
                raise error
            rate = outcome.files / (time.monotonic() - started)
            report.append(f"uploaded the program's own files: {outcome.files} files at {rate:.0f} files/s")

    def _upload_big(self, big: Path) -> None:
        with self._report_step() as report:
            started = time.monotonic()
            Transfers(self._session).upload_file(big)
            report.append(f"uploaded {format_size(BIG_BYTES)} at {_format_speed(BIG_BYTES, started)}")

    def _wait_for_previews(self, source: Path) -> None:
        """Wait until the gateway has generated a preview for each uploaded image and PDF. Raises: SelfTestFailed."""
        with self._report_step() as report:
            pictures = [path for path in source.rglob("*") if detect_kind(path.name, "")]
            for path in pictures:
                deadline = time.monotonic() + PREVIEWS_S
                state = self._get_remote_file(path).media.state
                while state == "waiting" and time.monotonic() < deadline:
                    time.sleep(LOOK_S)
                    state = self._get_remote_file(path).media.state
                if state != "ready":
                    raise SelfTestFailed(reason=f"no preview was generated for {path.name}")
            report.append(f"generated previews for {len(pictures)} images and PDFs")

    def _get_remote_file(self, path: Path) -> pb.FileEntry:
        request = pb.ResolvePathRequest(session_token=self._session.token, path=f"/{path.relative_to(self._scratch)}")
        return self._session.call(self._gateway.files.ResolvePath, request).file

    def _download_and_verify(self, words: str, source: Path, big: Path) -> None:
        """Download the folder like `download -r`, then the big file, and compare both with the originals.

        `words` describes the step in the report. Only the transfers are timed.

        Raises: SelfTestFailed.
        """
        with self._report_step() as report, tempfile.TemporaryDirectory(dir=self._scratch) as folder:
            downloads = Path(folder)
            places = Places(self._session, WorkingFolder())
            transfers = Transfers(self._session)
            started = time.monotonic()
            tree = tree_into(places, [places.find(f"/{source.name}")], downloads)
            outcome = TreeDownload(transfers, Unwatched()).run(tree)
            for error in outcome.failures:
                raise error
            rate = outcome.files / (time.monotonic() - started)
            started = time.monotonic()
            transfers.download_file(self._get_remote_file(big).file_id, downloads / big.name)
            speed = _format_speed(BIG_BYTES, started)
            for path in filter(Path.is_file, [big, *source.rglob("*")]):
                name = path.relative_to(self._scratch)
                if not (downloads / name).is_file() or not filecmp.cmp(path, downloads / name, shallow=False):
                    raise SelfTestFailed(reason=f"the downloaded copy of /{name} doesn't match the original")
            report.append(f"downloaded and {words}: {rate:.0f} files/s, large file at {speed}")

    def _kill_fullest_node(self) -> str:
        """Kill the node that stores the most chunks, and return its name.

        Every chunk must already be fully replicated (COPIES), or later steps would fail for an unrelated reason.

        Raises: SelfTestFailed.
        """
        with self._report_step() as report:
            chunks_by_node = self._nodes.chunks()
            under_replicated = [chunk for chunk, count in _count_copies(chunks_by_node).items() if count < COPIES]
            if under_replicated:
                raise SelfTestFailed(reason=f"{len(under_replicated)} chunks have fewer than {COPIES} copies")
            fullest = max(chunks_by_node, key=lambda name: len(chunks_by_node[name]))
            self._cluster.nodes[fullest].kill()
            report.append(f"killed {fullest} with SIGKILL: {len(chunks_by_node[fullest])} copies lost")
        return fullest

    def _wait_for_repair(self, lost: str) -> None:
        """Wait until repair has fully replicated every chunk again (COPIES), without the killed node `lost`.

        `known` contains every chunk that the nodes listed before the kill.

        Raises: SelfTestFailed.
        """
        with self._report_step() as report:
            started = time.monotonic()
            chunk_ids = self._nodes.known
            self._nodes.forget(lost)
            wait_until_repaired(lambda: sum(count < COPIES for count in self._nodes.counts(chunk_ids).values()))
            seconds = time.monotonic() - started
            report.append(f"all {len(chunk_ids)} chunks are back to {COPIES} copies after {seconds:.0f} s")

    def _wait_for_code(self, email: str) -> str:
        """Return the sign-in code for an email address from the demo cluster's queue of codes."""
        deadline = time.monotonic() + CODE_S
        while True:
            try:
                recipient, code = self._cluster.codes.get(timeout=max(0.0, deadline - time.monotonic()))
            except queue.Empty:
                raise SelfTestFailed(reason=f"no sign-in code arrived for {email} within {CODE_S:.0f} s") from None
            if recipient == email:
                return code

    @contextmanager
    def _report_step(self) -> Iterator[list[str]]:
        """Print a numbered step when the block exits. The block appends the text to print to the yielded list."""
        self._step += 1
        report: list[str] = []
        yield report
        print(f"{self._step:2}. {', '.join(report)}", flush=True)


def wait_for_free_storage(try_sign_up: Callable[[], int]) -> None:
    """Wait until the test account has a quota. Raises: SelfTestFailed.

    A new cluster looks full while its nodes count as offline, which takes only a few seconds on a busy machine. It's
    really full if the disk is.
    """
    deadline = time.monotonic() + FREE_STORAGE_S
    while time.monotonic() <= deadline:
        with suppress(PoolPromised):
            if try_sign_up():
                return
        time.sleep(LOOK_S)
    raise SelfTestFailed(reason="the test account got no storage; check that this disk has enough free space")


def wait_until_repaired(count_missing: Callable[[], int]) -> None:
    """Wait until no copies are missing. Raises: SelfTestFailed if none is restored for REPAIR_S."""
    fewest = count_missing()
    progressed_at = time.monotonic()
    while fewest:
        time.sleep(LOOK_S)
        missing = count_missing()
        if missing < fewest:
            fewest, progressed_at = missing, time.monotonic()
        elif time.monotonic() - progressed_at > REPAIR_S:
            reason = f"repair made no progress for {REPAIR_S:.0f} s, with {missing} lost copies still to restore"
            raise SelfTestFailed(reason=reason)


class _NodeInspector:
    """Asks the nodes directly which file chunks they store.

    Backups and change log segments are left out. The gateway adds and deletes them at any time, so a deleted one would
    look like a lost chunk that is never repaired.
    """

    def __init__(self, ports: dict[str, int], secret: AnySecret, trust: Trust | None) -> None:
        self._trust = trust
        self._ports = dict(ports)
        self._secret = secret
        # The IDs of all chunks that any node has listed so far.
        self.known: set[str] = set()

    def forget(self, name: str) -> None:
        del self._ports[name]

    def chunks(self) -> dict[str, set[str]]:
        chunks_by_node = {name: self._list_node_chunks(name, port) for name, port in self._ports.items()}
        self.known.update(*chunks_by_node.values())
        return chunks_by_node

    def counts(self, wanted: set[str]) -> Counter[str]:
        counts = _count_copies(self.chunks())
        return Counter({chunk: counts[chunk] for chunk in wanted})

    def _list_node_chunks(self, name: str, port: int) -> set[str]:
        """Return the IDs of the file chunks on a node, authenticating with the cluster secret as a gateway does."""
        with self._open_channel(name, rpc.address("127.0.0.1", port)) as channel:
            stub = NodeServiceStub(channel)
            token = ""
            chunk_ids: set[str] = set()
            while True:
                request = pb.ListChunksRequest(node_id=name, page_size=10_000, page_token=token)
                try:
                    page = stub.ListChunks(request, timeout=CODE_S, metadata=((rpc.SECRET_KEY, self._secret.current),))
                except grpc.RpcError as failure:
                    raise rpc.error_of(cast("grpc.Call", failure), name) from failure
                chunk_ids.update(chunk_id for chunk_id in page.chunk_ids if not is_piece(chunk_id))
                token = page.next_page_token
                if not token:
                    return chunk_ids

    def _open_channel(self, name: str, address: str) -> grpc.Channel:
        if self._trust is None:
            return grpc.insecure_channel(address, options=rpc.CHANNEL_OPTIONS)
        options = [*rpc.CHANNEL_OPTIONS, rpc.as_named(node_identity(name).host)]
        return grpc.secure_channel(address, rpc.channel_credentials(self._trust.gateway), options=options)


def _count_copies(chunks_by_node: dict[str, set[str]]) -> Counter[str]:
    return Counter(chunk for chunks in chunks_by_node.values() for chunk in chunks)


def _format_speed(size: int, started: float) -> str:
    return f"{format_size(int(size / (time.monotonic() - started)))}/s"


def _list_ignored_files(folder: str, names: list[str]) -> list[str]:
    return [name for name in names if name == "__pycache__" or Path(folder, name).stat().st_size > SMALL_BYTES]
