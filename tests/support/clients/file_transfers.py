"""Helpers for gRPC file transfer tests: sample content, unfinished uploads and broken connections."""

from __future__ import annotations

import itertools
import socket
import sqlite3
import threading
import time
from contextlib import closing, contextmanager, suppress
from typing import TYPE_CHECKING, Any

import grpc
import psycopg2
from blake3 import blake3

from cloudgrpc.common.network import rpc
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import FileServiceStub, UploadServiceStub
from support.clients.grpc_user import CALL_S, GrpcUser
from support.processes.program import HOST

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from google.protobuf.message import Message

    from support.clusters.cluster import LocalCluster

MIB = 1 << 20
CHUNK = 4 * MIB

_numbers = itertools.count(1)


def new_user(cluster: LocalCluster) -> GrpcUser:
    return cluster.enroll(f"person{next(_numbers)}@example.org")


def content(size: int) -> bytes:
    return blake3(b"%d" % size).digest(size)


def compressible_content(size: int) -> bytes:
    """Return bytes that compress to about half their size, unlike the output of `content`."""
    return content(size // 2 + 1).translate(bytes(range(128)) * 2).hex().encode()[:size]


def digest(data: bytes) -> str:
    return f"blake3:{blake3(data).hexdigest()}"


def send(user: GrpcUser, messages: Iterable[pb.UploadFileRequest]) -> pb.UploadFileResponse:
    return user.cluster.files.UploadFile(iter(messages), timeout=CALL_S)


def metadata(user: GrpcUser, name: str = "a", size: int = 0, **fields: Any) -> pb.UploadFileRequest:
    file_metadata = pb.FileMetadata(session_token=user.token, filename=name, file_size=size, **fields)
    return pb.UploadFileRequest(metadata=file_metadata)


def data(piece: bytes) -> pb.UploadFileRequest:
    return pb.UploadFileRequest(chunk_data=piece)


def kept(user: GrpcUser) -> object:
    """Return a snapshot of the metadata for this user's files, for later comparison."""
    condition = f"account_id = '{user.user_id}'"
    entries = user.cluster.rows(
        f"SELECT entry_id, name, version_id, trashed_at FROM entry WHERE {condition} ORDER BY 1"
    )
    versions = user.cluster.rows(
        f"SELECT version.version_id, size_bytes FROM version JOIN entry USING (entry_id) WHERE {condition}"
    )
    return entries, sorted(versions), user.cluster.used_bytes(user.email)


@contextmanager
def assert_nothing_stored(user: GrpcUser) -> Iterator[None]:
    """Check that the `with` block changes neither the user's files nor their quota usage."""
    before = kept(user)
    yield
    assert kept(user) == before


def count_versions(user: GrpcUser, name: str) -> int:
    query = f"SELECT count(*) FROM version JOIN entry USING (entry_id) WHERE entry.account_id = '{user.user_id}'"
    return int(user.cluster.rows(f"{query} AND name = '{name}' AND kept_at IS NULL")[0][0])


def get_root_id(user: GrpcUser) -> str:
    return str(user.cluster.rows(f"SELECT root_id FROM account WHERE account_id = '{user.user_id}'")[0][0])


def arrived(user: GrpcUser) -> tuple[int, int]:
    """Return the bytes reserved by this user's open uploads, and their number of chunk acknowledgements."""
    query = "SELECT count(*) FROM receipt JOIN upload_chunk USING (chunk_id) JOIN upload USING (upload_id)"
    ((receipts,),) = user.cluster.rows(f"{query} WHERE state = 'open' AND account_id = '{user.user_id}'")
    return user.cluster.used_bytes(user.email)[1], receipts


def limit_quota(user: GrpcUser, quota_bytes: int) -> None:
    statement = f"UPDATE account SET quota_bytes = {quota_bytes} WHERE account_id = '{user.user_id}'"
    database = user.cluster.database
    if database is None:
        with closing(sqlite3.connect(user.cluster.data / "metadata.sqlite3", timeout=10)) as connection, connection:
            connection.execute(statement)
        return
    postgres = psycopg2.connect(host=database.host, port=database.port, dbname=database.name, user=database.user)
    with closing(postgres), postgres, postgres.cursor() as cursor:
        cursor.execute(statement)


class FaultyGrpcProxy:
    """A proxy between a client and the gateway that can drop responses and break connections."""

    def __init__(self, port: int) -> None:
        self._gateway = (HOST, port)
        self._listener = socket.create_server((HOST, 0))
        self.address = f"{HOST}:{self._listener.getsockname()[1]}"
        self._ends: list[socket.socket] = []
        self._is_cut = False
        self.swallows_replies = False
        threading.Thread(target=self._accept, daemon=True).start()

    def cut(self) -> None:
        """Break every connection and stop accepting new ones, like a failed router."""
        self._is_cut = True
        with suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)  # otherwise a blocked accept() would return one more connection
        self._listener.close()
        self._close_sockets()

    def _close_sockets(self) -> None:
        for sock in self._ends:
            with suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)
            sock.close()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                self._ends.append(client)
                gateway = socket.create_connection(self._gateway)
                self._ends.append(gateway)
                threading.Thread(target=self._relay, args=(client, gateway, False), daemon=True).start()
                threading.Thread(target=self._relay, args=(gateway, client, True), daemon=True).start()
                if self._is_cut:
                    self._close_sockets()

    def _relay(self, source: socket.socket, target: socket.socket, is_reply: bool) -> None:
        with suppress(OSError):
            while received := source.recv(1 << 16):
                if not (is_reply and self.swallows_replies):
                    target.sendall(received)


@contextmanager
def gateway_proxy(cluster: LocalCluster) -> Iterator[FaultyGrpcProxy]:
    wire = FaultyGrpcProxy(cluster.port)
    try:
        yield wire
    finally:
        wire.cut()


class PausedUpload:
    """An upload that stalls after sending the given messages, until it's resumed or cancelled."""

    def __init__(
        self, user: GrpcUser, messages: Iterable[Message], address: str = "", *, resumable: bool = False
    ) -> None:
        """Start the upload. `resumable`: whether the messages are for PutChunks rather than UploadFile."""
        options = [*rpc.CHANNEL_OPTIONS, ("grpc.use_local_subchannel_pool", 1)]
        self.channel = grpc.insecure_channel(address or user.cluster.address, options=options)
        self.halted, self._over = threading.Event(), threading.Event()
        method: Any = (
            UploadServiceStub(self.channel).PutChunks if resumable else FileServiceStub(self.channel).UploadFile
        )
        self.call = method.future(self._send(messages), timeout=CALL_S)

    def _send(self, messages: Iterable[Message]) -> Iterator[Message]:
        yield from messages
        self.halted.set()  # gRPC wants the next message, so it has consumed all earlier ones
        self._over.wait(CALL_S)

    def end(self) -> None:
        self._over.set()
        self.call.cancel()
        self.channel.close()


class PartialUpload:
    """An unfinished resumable upload of `data`."""

    def __init__(self, user: GrpcUser, name: str, data: bytes, fingerprint: str = "", **more: Any) -> None:
        self.user = user
        self.data = data
        self._metadata = pb.FileMetadata(session_token=user.token, filename=name, file_size=len(data), **more)
        self._fingerprint = fingerprint
        self.upload_id = self.begin().upload_id

    def begin(self) -> pb.UploadStatus:
        request = pb.BeginUploadRequest(metadata=self._metadata, fingerprint=self._fingerprint)
        return self.user.cluster.uploads.BeginUpload(request, timeout=CALL_S).upload

    def messages(self, first: int, count: int, data: bytes | None = None) -> Iterator[pb.PutChunksRequest]:
        """Yield the messages that upload `count` chunks. Pass `data` to send other bytes than the file's own."""
        if data is None:
            data = self.data[first * CHUNK : (first + count) * CHUNK]
        header = pb.PutChunksHeader(session_token=self.user.token, upload_id=self.upload_id, first=first, count=count)
        yield pb.PutChunksRequest(header=header)
        for start in range(0, len(data), MIB):
            yield pb.PutChunksRequest(chunk_data=data[start : start + MIB])

    def put(self, first: int, count: int, data: bytes | None = None) -> int:
        messages = self.messages(first, count, data)
        return self.user.cluster.uploads.PutChunks(messages, timeout=CALL_S).chunks_stored

    def put_missing(self) -> int:
        """Send the chunks that aren't stored yet, and return how many there were."""
        stored = {span.first + n for span in self.status().stored for n in range(span.count)}
        return sum(self.put(index, 1) for index in range(-(-len(self.data) // CHUNK)) if index not in stored)

    def status(self) -> pb.UploadStatus:
        request = pb.GetUploadRequest(session_token=self.user.token, upload_id=self.upload_id)
        return self.user.cluster.uploads.GetUpload(request, timeout=CALL_S).upload

    def stored(self) -> list[tuple[int, int]]:
        return [(span.first, span.count) for span in self.status().stored]

    def finish(self, checksum: str | None = None) -> pb.FinishUploadResponse:
        """Finish the upload. `checksum` defaults to the correct checksum."""
        declared = digest(self.data) if checksum is None else checksum
        request = pb.FinishUploadRequest(session_token=self.user.token, upload_id=self.upload_id, checksum=declared)
        return self.user.cluster.uploads.FinishUpload(request, timeout=CALL_S)

    def cancel(self) -> None:
        request = pb.CancelUploadRequest(session_token=self.user.token, upload_id=self.upload_id)
        self.user.cluster.uploads.CancelUpload(request, timeout=CALL_S)


def delete_on_one_day(user: GrpcUser, entry_ids: list[str]) -> None:
    """Move entries to the trash in order, and date them all in the same minute, even if midnight passes."""
    minute = int(time.time()) // 60 * 60 * 10**6
    for number, entry_id in enumerate(entry_ids):
        user.delete(entry_id)
        user.cluster.change(f"UPDATE entry SET trashed_at = {minute + number} WHERE entry_id = '{entry_id}'")
