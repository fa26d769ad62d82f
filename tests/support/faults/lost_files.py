"""Make a server lose a file."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin_args

if TYPE_CHECKING:
    from support.clients.grpc_user import GrpcUser


def lose_files(user: GrpcUser, *paths: str) -> None:
    """Delete every copy of each file's last chunk, and let `admin check` find the loss."""
    for path in paths:
        delete_last_chunk(user, path)
    assert run_check(user) == Exit.LOST


def delete_last_chunk(user: GrpcUser, path: str) -> None:
    cluster = user.cluster
    chunk_id = cluster.chunks_of(user.resolve(path).file.file_id)[-1]
    for node_id in cluster.holders(chunk_id):
        cluster.chunk_files(node_id)[chunk_id].unlink()


def run_check(user: GrpcUser) -> int:
    return user.cluster.run(*admin_args(user.cluster, "check")).returncode
