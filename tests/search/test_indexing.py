"""Test how a real gateway builds the search index: what it reads, what it downloads and what it writes."""

from __future__ import annotations

import secrets
import zlib
from contextlib import suppress
from pathlib import Path

import pytest

from cloudgrpc.core.backups.backup_format import GZIP_WBITS
from support.clients.admin_cli import admin
from support.clients.file_transfers import new_user
from support.clusters.search_index import OCR_PATIENCE_S, index_everything, list_indexed_names, search_contents
from support.clusters.settings import CACHED, IDLE
from support.files import media_files, printed_pages
from support.metadata import large_folder
from support.servers.remote_nodes import start_remote_node

LEASE = b"The tenant Mbarga pays the rent on Monday."
SEARCHING = {**IDLE, "search_contents": True}


@pytest.fixture(scope="module")
def searching_cluster(make_shared_cluster):
    return make_shared_cluster(**SEARCHING)


@pytest.fixture
def user(searching_cluster):
    return new_user(searching_cluster)


def find(user, words):
    return sorted(hit.file.filename for hit in search_contents(user, words).found)


def test_only_documents_are_read_and_damaged_ones_only_once(user):
    cluster = user.cluster
    for name in ("Lease.TXT", "lease.bak", "lease.jpg.json", "~$lease.docx", "txt"):
        user.upload(name, LEASE)
    user.upload("damaged.pdf", b"%PDF-1.7 Mbarga")
    user.upload("empty.txt", b"")
    index_everything(cluster)
    assert list_indexed_names(cluster, user.email) == ["Lease.TXT", "damaged.pdf"]
    assert find(user, "mbarga") == ["Lease.TXT"]

    # Reading a file again would give its row a new nonce.
    rows = cluster.rows("SELECT * FROM search_row ORDER BY version_id, kind")
    user.mkdir("Other")
    index_everything(cluster)
    assert cluster.rows("SELECT * FROM search_row ORDER BY version_id, kind") == rows
    assert {len(content) % 256 for *_, content in rows} == {0}


def test_edited_file_keeps_only_its_newest_words(user):
    for month in ("january", "february", "march"):
        user.upload("notes.txt", month.encode())
        index_everything(user.cluster)
    assert list_indexed_names(user.cluster, user.email) == ["notes.txt"]
    assert (find(user, "february"), find(user, "march")) == ([], ["notes.txt"])


def test_transferred_folder_is_findable_without_any_node(user):
    cluster = user.cluster
    editor = new_user(cluster)
    clients = user.mkdir("Clients")
    user.upload("lease.txt", LEASE, folder=clients)
    index_everything(cluster)
    user.share(clients, editor.email, "write")
    editor.answer(user.email)
    editor.answer_offer(user.offer_folder(clients, editor.email).offer_id)
    node_ids = cluster.online()
    cluster.pause(*node_ids)
    try:
        cluster.run_round("content indexing")
        assert find(editor, "tenant") == ["lease.txt"]
    finally:
        cluster.resume(*node_ids)

    admin(cluster, "user", "remove", user.email, "--permanent", "--yes")
    assert not cluster.rows(f"SELECT 1 FROM search_key WHERE account_id = '{user.user_id}'")
    assert find(editor, "tenant") == ["lease.txt"]


def test_thousands_of_copies_are_indexed_and_dropped_within_row_limit(user):
    cluster = user.cluster
    folder = user.mkdir("Copies")
    file_id = user.upload("lease.txt", LEASE).file_id
    index_everything(cluster)
    large_folder.execute(cluster, large_folder.clone_statements(file_id, [folder], 1100))
    large_folder.execute(cluster, [f"UPDATE entry SET name = name || '.txt' WHERE parent_id = '{folder}'"])
    user.mkdir("Other")
    cluster.run_round("content indexing", "content indexing")
    assert len(list_indexed_names(cluster, user.email)) == 1101

    cluster.change(f"UPDATE entry SET is_hidden = TRUE WHERE entry_id = '{folder}'")
    user.move(folder, name="Locked Folder")
    cluster.run_round("content indexing", "content indexing")
    assert list_indexed_names(cluster, user.email) == ["lease.txt"]


@pytest.mark.release
def test_existing_files_on_remote_nodes_wait_for_admin(make_cluster):
    cluster = make_cluster(nodes=1, cluster_replication_factor=1, cluster_write_quorum=1, **IDLE)
    user = new_user(cluster)
    user.upload("local.txt", LEASE)
    cluster.change("UPDATE node SET limit_bytes = 1, capacity_bytes = 1")
    start_remote_node(cluster, "far")
    remote_id = user.upload("remote.txt", LEASE + b" Again.").file_id
    assert cluster.holders(cluster.chunks_of(remote_id)[0]) == ["far"]
    assert "turned off" in admin(cluster, "search-index")

    cluster.stop_gateway()
    cluster.start_gateway(search_contents=True)

    def has_told_admin():
        cluster.run_round("content indexing")
        return cluster.rows("SELECT 1 FROM search_index WHERE waiting_bytes > 0")

    cluster.wait(has_told_admin, what="the nodes' heartbeats")
    user.upload("new.txt", LEASE + b" New.")
    index_everything(cluster)
    assert find(user, "mbarga") == ["local.txt", "new.txt"]
    assert "download up to 49 B" in admin(cluster, "search-index")
    assert cluster.gateway.err.read_text().count("download up to 49 B") == 1

    admin(cluster, "search-index", "--start", "--yes")
    index_everything(cluster)
    assert find(user, "mbarga") == ["local.txt", "new.txt", "remote.txt"]
    assert admin(cluster, "search-index").splitlines() == ["Files read: 3", "Files still to read: 0"]

    cluster.stop_gateway()
    cluster.start_gateway(search_contents=False)
    cluster.run_round("content indexing")
    assert not cluster.rows("SELECT version_id FROM search_row UNION SELECT account_id FROM search_key")


def test_file_whose_data_is_lost_is_not_being_read_until_it_returns(user):
    cluster = user.cluster
    file_id = user.upload("lease.bak", LEASE + b" Lost.").file_id
    (chunk_id,) = cluster.chunks_of(file_id)
    large_folder.execute(cluster, [f"UPDATE copy SET state = 'bad' WHERE chunk_id = '{chunk_id}'"])
    user.move(file_id, name="lease.txt")
    cluster.run_round("content indexing", "document reading")
    assert list_indexed_names(cluster, user.email) == ["lease.txt"]
    assert search_contents(user, "mbarga").unread_count == 0
    assert "Files still to read: 0" in admin(cluster, "search-index")

    large_folder.execute(cluster, [f"UPDATE copy SET state = 'good' WHERE chunk_id = '{chunk_id}'"])
    cluster.change("UPDATE job SET due_at = 0 WHERE kind = 'indexing'")
    index_everything(cluster)
    assert find(user, "mbarga") == ["lease.txt"]


def test_ordinary_photo_gets_one_small_row_and_no_ocr(user):
    cluster = user.cluster
    user.upload("beach.jpg", media_files.jpeg())
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM job WHERE kind = 'preview'"), what="the preview")
    index_everything(cluster)
    rows = f"search_row JOIN version USING (version_id) WHERE owner_id = '{user.user_id}'"
    assert cluster.rows(f"SELECT kind, LENGTH(content) FROM {rows}") == [("words", 256)]


@pytest.mark.parametrize(
    "with_scan", [False, pytest.param(True, marks=[pytest.mark.slow, printed_pages.needs_tesseract])]
)
@pytest.mark.parametrize("at_rest", [True, False])
def test_no_word_of_a_document_appears_in_any_file_of_the_server(make_cluster, tmp_path_factory, at_rest, with_scan):
    cluster = make_cluster(encryption_at_rest=at_rest, **SEARCHING, **CACHED)
    user = new_user(cluster)
    words = [f"planted{secrets.token_hex(6)}" for _ in range(20)]
    content = " ".join(words).encode()
    file_id = user.upload("secret.txt", content).file_id
    index_everything(cluster)
    assert find(user, words[0]) == ["secret.txt"]

    def is_scan_read():
        # A decoder can only write to its scratch folder, which is deleted after each page.
        with suppress(FileNotFoundError):
            for path in Path("/dev/shm").glob("cloudgrpc-preview-*/*"):
                assert b"brouette" not in path.read_bytes()
        return find(user, "brouette warranty") == ["scan.pdf"]

    if with_scan:
        user.upload("scan.pdf", printed_pages.build_pdf([printed_pages.photograph()]))
        words += ["brouette", "warranty"]
        index_everything(cluster)
        cluster.wait(is_scan_read, seconds=OCR_PATIENCE_S, what="OCR")
    backup = tmp_path_factory.mktemp("backup") / "drive.backup"
    admin(cluster, "backup", backup)
    cluster.run_round("change log", "backups")

    backed_up = zlib.decompressobj(wbits=GZIP_WBITS).decompress(backup.read_bytes())
    assert b"secret.txt" in backed_up
    assert b'"table":"search_' not in backed_up
    written = {path: path.read_bytes() for path in cluster.folder.rglob("*") if path.is_file()} | {backup: backed_up}
    assert {"metadata.sqlite3", "metadata.sqlite3-wal"} <= {path.name for path in written}
    leaks = {path for path, data in written.items() if any(word.encode() in data for word in words)}
    # Without encryption at rest, the file's own chunk is readable. That also shows that this search finds words.
    (chunk_id,) = cluster.chunks_of(file_id)
    chunk_files = {cluster.chunk_files(node_id)[chunk_id] for node_id in cluster.holders(chunk_id)}
    assert leaks == (set() if at_rest else chunk_files)
