"""Start another program from a process that is busy with gRPC, as a node does to download an upgrade."""

from __future__ import annotations

import os
import subprocess
import sys

from support.processes.program import HOST, ROOT

SCRIPT = f"""
import asyncio, contextlib, os, uvloop
from cloudgrpc import cli

with contextlib.suppress(SystemExit):
    cli.main(["--version"])
import grpc

async def main():
    async def start_program(request, context):
        child = await asyncio.create_subprocess_shell("true")
        return b"%d" % await child.wait()

    server = grpc.aio.server()
    methods = {{"Start": grpc.unary_unary_rpc_method_handler(start_program)}}
    server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("Test", methods)])
    port = server.add_insecure_port("{HOST}:0")
    await server.start()
    call = grpc.aio.insecure_channel(f"{HOST}:{{port}}").unary_unary("/Test/Start")
    print(set(await asyncio.gather(*(call(b"") for _ in range(20)))), flush=True)
    os._exit(0)

uvloop.run(main())
"""


def test_subprocess_starts_without_grpc_fork_handlers():
    environment = {name: value for name, value in os.environ.items() if not name.startswith("GRPC_")}
    command = [sys.executable, "-c", SCRIPT]
    result = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=True)
    assert result.stdout.endswith("{b'0'}\n")
    # The handlers only crash about one child in a hundred, but they always log a line.
    assert "fork" not in result.stderr
