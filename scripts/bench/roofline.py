"""Measure how fast bare gRPC transfers the same bytes over the same hops. No Python program with gRPC can be faster.

  upload     client ==1 MiB stream==> relay ==4 MiB unary==> as many sinks as there are copies
  download   client <==1 MiB stream== relay <==4 MiB unary== one source

The relay stands for the gateway, and the sinks and the source for nodes. All are separate processes. They use grpc.aio
on uvloop, the memory settings and channel options of CloudGrpc, and plain bytes as messages. Only the client is
synchronous, which is no slower. Nothing is read from files, written, hashed, parsed or stored.

Each process can also run alone:

  roofline.py sink | relay SINK_PORT… | upload RELAY_PORT MIB | download RELAY_PORT MIB
"""

from __future__ import annotations

import asyncio
import subprocess
import sys
import time
from collections import deque
from pathlib import Path
from typing import TYPE_CHECKING, Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

import grpc
import uvloop

from cloudgrpc.client.session import AHEAD
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.network import rpc

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

PIECE = 1 << 20
CHUNK = CHUNK_BYTES
PIECES_IN_CHUNK = CHUNK // PIECE
IN_FLIGHT = 4  # chunks in transit at the same time; two or eight make no measurable difference

PUT, GET, UP, DOWN = "/roofline/Put", "/roofline/Get", "/roofline/Up", "/roofline/Down"

Context = Any  # grpc.aio.ServicerContext, which is not used here
Call = Any  # a gRPC callable for bytes; Any, because gRPC's types need a serializer, and there is none


class Handlers(grpc.GenericRpcHandler):
    """Finds the handler of a gRPC method by its path. Requests and responses are bytes."""

    def __init__(self, methods: dict[str, grpc.RpcMethodHandler[bytes, bytes]]) -> None:
        self._methods = methods

    def service(self, details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler[bytes, bytes] | None:
        return self._methods.get(str(details.method))


async def serve(methods: dict[str, Any]) -> None:
    """Start a server, print its port, and serve calls until the process is stopped."""
    server = grpc.aio.server(options=rpc.SERVER_OPTIONS)
    server.add_generic_rpc_handlers((Handlers(methods),))
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    print(port, flush=True)
    await server.wait_for_termination()


def channel(port: int) -> grpc.aio.Channel:
    return grpc.aio.insecure_channel(f"127.0.0.1:{port}", options=rpc.CHANNEL_OPTIONS)


async def sink() -> None:
    chunk = bytes(CHUNK)

    async def put(_data: bytes, _context: Context) -> bytes:
        return b""

    async def get(_request: bytes, _context: Context) -> bytes:
        return chunk

    await serve({PUT: grpc.unary_unary_rpc_method_handler(put), GET: grpc.unary_unary_rpc_method_handler(get)})


async def relay(ports: list[int]) -> None:
    channels = [channel(port) for port in ports]
    puts: list[Call] = [each.unary_unary(PUT) for each in channels]
    fetch: Call = channels[0].unary_unary(GET)

    async def up(pieces: AsyncIterator[bytes], _context: Context) -> bytes:
        in_flight: deque[asyncio.Future[Any]] = deque()
        held: list[bytes] = []
        async for piece in pieces:
            held.append(piece)
            if len(held) == PIECES_IN_CHUNK:
                chunk = b"".join(held)
                held.clear()
                in_flight.append(asyncio.gather(*(put(chunk) for put in puts)))
                if len(in_flight) == IN_FLIGHT:
                    await in_flight.popleft()
        await asyncio.gather(*in_flight)
        return b""

    async def down(request: bytes, _context: Context) -> AsyncIterator[bytes]:
        left = int(request)
        ahead: deque[Any] = deque(fetch(b"") for _ in range(min(IN_FLIGHT, left)))
        left -= len(ahead)
        while ahead:
            chunk = await ahead.popleft()
            if left:
                ahead.append(fetch(b""))
                left -= 1
            for start in range(0, CHUNK, PIECE):
                yield chunk[start : start + PIECE]

    await serve({UP: grpc.stream_unary_rpc_method_handler(up), DOWN: grpc.unary_stream_rpc_method_handler(down)})


def upload(port: int, mib: int) -> None:
    piece = bytes(PIECE)
    with _ready(port) as relay_channel:
        clock = Clock()
        call: Call = relay_channel.stream_unary(UP)
        call(piece for _ in range(mib))
        clock.tell(mib)


def download(port: int, mib: int) -> None:
    received = 0
    with _ready(port) as relay_channel:
        clock = Clock()
        call: Call = relay_channel.unary_stream(DOWN)
        for piece in call(b"%d" % (mib // PIECES_IN_CHUNK)):
            received += len(piece)
        clock.tell(received >> 20)


def _ready(port: int) -> grpc.Channel:
    """Return a connected channel for the client.

    The channel is synchronous, because grpc.aio was no faster here and needs a little more CPU time.
    """
    # The last option keeps gRPC from passing every message of a download through another thread.
    options = [*AHEAD, *rpc.CHANNEL_OPTIONS, ("SingleThreadedUnaryStream", 1)]
    ready = grpc.insecure_channel(f"127.0.0.1:{port}", options=options)
    grpc.channel_ready_future(ready).result(timeout=10)
    return ready


class Clock:
    """Measures the seconds and CPU seconds of this process since the object was created."""

    def __init__(self) -> None:
        self._started, self._cpu_s = time.perf_counter(), time.process_time()

    def tell(self, mib: int) -> None:
        mib_s = mib / (time.perf_counter() - self._started)
        print(f"{mib_s:.3f} {time.process_time() - self._cpu_s:.3f}", flush=True)


class Roofline:
    """Runs a relay and its sinks as processes, and measures one transfer at a time. Use it as a context manager."""

    def __init__(self, copies: int) -> None:
        self.processes: list[subprocess.Popen[str]] = []
        try:
            sinks = [self._start("sink") for _ in range(copies)]
            self._port = self._start("relay", *map(str, sinks))
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> Roofline:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def measure(self, direction: str, mib: int) -> tuple[float, float]:
        """Return the speed in MiB per second, and the client's CPU seconds. `direction`: "upload" or "download"."""
        ran = subprocess.run(
            [sys.executable, __file__, direction, str(self._port), str(mib)],
            stdout=subprocess.PIPE,
            text=True,
            check=True,
        )
        mib_s, cpu_s = ran.stdout.split()
        return float(mib_s), float(cpu_s)

    def close(self) -> None:
        for process in self.processes:
            process.kill()
        for process in self.processes:
            process.wait()
            if process.stdout is not None:
                process.stdout.close()

    def _start(self, *words: str) -> int:
        process = subprocess.Popen([sys.executable, __file__, *words], stdout=subprocess.PIPE, text=True)
        self.processes.append(process)
        return int(process.stdout.readline() if process.stdout else "")


def main(words: list[str]) -> None:
    rpc.tune_allocator()
    role, numbers = words[0], [int(word) for word in words[1:]]
    if role == "sink":
        uvloop.run(sink())
    elif role == "relay":
        uvloop.run(relay(numbers))
    else:
        {"upload": upload, "download": download}[role](*numbers)


if __name__ == "__main__":
    main(sys.argv[1:])
