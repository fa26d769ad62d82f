"""Fill a server with a family's files, run `cloudgrpc export`, and read the exported files."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import MIB, compressible_content, content, digest

if TYPE_CHECKING:
    from pathlib import Path

    from support.clusters.cluster import LocalCluster


def export(cluster: LocalCluster, folder: Path, *words: object, exit_code: int = 0) -> Any:
    """Run an export using the secrets in the cluster's data folder, and return the JSON result."""
    result = cluster.run(*export_args(cluster, folder), "--json", *map(str, words))
    assert result.returncode == exit_code, result.stderr
    return json.loads(result.stdout) if result.stdout else result.stderr


def export_args(cluster: LocalCluster, folder: Path) -> list[str]:
    return ["export", str(folder), "--data-dir", str(cluster.data), "--yes"]


def tree(folder: Path, pattern: str = "**/*") -> dict[str, bytes]:
    files = (path for path in folder.glob(pattern) if path.is_file())
    return {str(path.relative_to(folder)): path.read_bytes() for path in files}


def exported_digests(folder: Path) -> dict[str, str]:
    """Return the digests of all accounts' files in an export."""
    return {path: digest(data) for path, data in tree(folder, "*@*/**/*").items()}


def run_secrets(cluster: LocalCluster, *words: object) -> str:
    result = cluster.run("secrets", "--data-dir", str(cluster.data), *map(str, words))
    assert result.returncode == 0, result.stderr
    return result.stdout


def replace_master_key(cluster: LocalCluster) -> None:
    run_secrets(cluster, "add", "master")
    (master,) = (secret for secret in json.loads(run_secrets(cluster, "list", "--json")) if secret["name"] == "master")
    old, new = master["fingerprints"]
    run_secrets(cluster, "use", "master", new)
    cluster.wait(lambda: all(key.startswith(new) for (key,) in cluster.rows("SELECT wrapped_key FROM account") if key))
    run_secrets(cluster, "remove", "master", old, "--yes")


def add_family_files(cluster: LocalCluster) -> dict[str, str]:
    """Store a family's sample files, and return their digests by path.

    They include previous versions, a share, and compressed and deduplicated files. The master key is replaced partway
    through.
    """
    alice, bob, carol = (cluster.enroll(f"{name}@example.org") for name in ("alice", "bob", "carol"))
    film = content(9 * MIB)
    book = compressible_content(MIB)
    folder = alice.mkdir("Noël")
    film_id = alice.upload("film.bin", film, folder=folder).file_id
    alice.upload("book.txt", b"a first draft")
    alice.upload("book.txt", book)
    alice.delete(alice.upload("trashed", b"in the trash").file_id)
    alice.share(folder, bob.email, "write")
    bob.upload("from bob", b"in her folder", folder=folder)
    cluster.files.CopyFile(pb.CopyFileRequest(session_token=bob.token, file_id=film_id, new_name="her film.bin"))
    replace_master_key(cluster)
    carol.upload("empty", b"")
    carol.upload("later", b"under the new key")
    assert cluster.rows("SELECT chunk_id FROM extent GROUP BY chunk_id HAVING COUNT(*) > 1")
    stored = {
        "alice@example.org/Noël/film.bin": film,
        "alice@example.org/Noël/from bob": b"in her folder",
        "alice@example.org/book.txt": book,
        "bob@example.org/her film.bin": film,
        "carol@example.org/empty": b"",
        "carol@example.org/later": b"under the new key",
    }
    return {path: digest(data) for path, data in stored.items()}
