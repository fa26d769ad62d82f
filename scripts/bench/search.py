"""Measure searching inside files: the CPU time of a search, the index's size, and the wait after an upload.

The searched documents exist only as rows, with real encrypted word lists. Their words follow Zipf's law, as a
language's do. Each search runs the RPC handler and serialises its response, skipping the network and the session check.
"""

from __future__ import annotations

import asyncio
import itertools
import random
import secrets
import string
import sys
import time
from contextlib import closing
from functools import partial
from typing import TYPE_CHECKING, Any

from environment import ROOT, say

sys.path.insert(0, str(ROOT / "tests"))

from bench.scale import measure_db_cpu_s
from bench.views import Handlers, insert_rows
from bench.web import WebBenchResult
from cloudgrpc import config
from cloudgrpc.base.text.collation import sort_key
from cloudgrpc.core.search.index_cipher import NONCE_BYTES
from cloudgrpc.core.search.readable_files import READER_VERSION
from cloudgrpc.core.search.word_lists import build_word_list, pack_text
from cloudgrpc.gateway.meta import bulk, db, schema
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.search import index_rows
from cloudgrpc.gateway.meta.search.models import TEXT, WORDS
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clusters.cluster import LocalCluster
from support.clusters.search_index import index_everything
from support.metadata import common_requests
from support.metadata.meta_database import MASTER_KEYS, database_settings, opened, sealing_with
from support.runs.reaper import Reaper
from support.servers.postgres import Postgres

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator
    from pathlib import Path

    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.clients.grpc_user import GrpcUser
    from support.metadata.meta_database import Meta

VOCABULARY_SIZE = 30_000
# A letter, a few pages or a report. The mean gives a word list of about 2.5 kB, as in a sample of real documents.
DOCUMENT_WORDS = (100, 250, 500, 800, 2200)
DISTINCT_DOCUMENTS = 500
FILES_PER_FOLDER = 100
PAGE_SIZE = 50
# "facture" is in every document, and "Mbarga" in one in a hundred.
SEARCHES = {
    "no match": "zzzz",
    "a rare word": "mbarga",
    "a word in every file": "factures",
    "a phrase": '"facture mbarga"',
}
RARE_EVERY = 100
MAX_CPU_S = {"SQLite": 0.3, "PostgreSQL": 0.6}
MAX_FINDABLE_S = 30
MAX_KB_PER_DOCUMENT = 5
PATIENCE_S = 300
POLL_INTERVAL_S = 0.25

# A document's word list and compressed text.
Document = tuple[bytes, bytes]


def measure(disk: Path, options: argparse.Namespace) -> list[WebBenchResult]:
    texts = list(_generate_texts(min(options.rows, DISTINCT_DOCUMENTS)))
    documents = [(build_word_list(text), pack_text(text, has_pages=True)) for text in texts]
    figures: list[WebBenchResult] = []
    if "sqlite" in options.parts:
        figures += _measure_engine("SQLite", config.Database(), disk, documents, options)
    if "postgres" in options.parts:
        with closing(Reaper()) as reaper:
            server = Postgres(reaper)
            try:
                settings = database_settings(server.fresh_database())
                figures += _measure_engine("PostgreSQL", settings, disk, documents, options)
            finally:
                server.stop()
    return [*figures, *_measure_server(disk / "server", texts[0], options.edits)]


def _generate_texts(count: int) -> Iterator[str]:
    rng = random.Random(0)  # noqa: S311 - each run must measure the same documents
    letters = string.ascii_lowercase + "eeaaiioé"
    vocabulary = sorted(("".join(rng.choices(letters, k=rng.randint(2, 9))) for _ in range(VOCABULARY_SIZE)), key=len)
    rare_words = vocabulary[100:]
    rng.shuffle(rare_words)
    weights = list(itertools.accumulate(1 / rank for rank in range(1, VOCABULARY_SIZE + 1)))
    for number in range(count):
        words = rng.choices(vocabulary[:100] + rare_words, cum_weights=weights, k=rng.choice(DOCUMENT_WORDS))
        words.insert(rng.randrange(len(words)), "facture" if number % RARE_EVERY else "facture Mbarga")
        yield " ".join(words)


def _measure_engine(
    engine: str, settings: config.Database, disk: Path, documents: list[Document], options: argparse.Namespace
) -> Iterator[WebBenchResult]:
    with sealing_with(MASTER_KEYS), opened(settings, disk) as meta:
        meta.run(schema.migrate)
        meta.run(schema.cluster_id)
        meta.run(index_rows.enable)
        caller = meta.enroll(quota=1 << 50)
        # The account's key is created with its first row.
        first = meta.run(Entry.get_by_id, meta.put(caller, "first.txt", 1))
        meta.run(index_rows.store, str(first.version_id), b"", b"")
        handlers = Handlers(meta.database)

        def search(words: str, times: int) -> None:
            request = pb.SearchFilesRequest(words=words, in_contents=True, with_shares=True, page_size=PAGE_SIZE)
            for _ in range(times):
                response = asyncio.run(handlers.SearchFiles(request, caller))
                response.SerializeToString()
                if response.unread_count or (not response.found and words != SEARCHES["no match"]):
                    raise RuntimeError(f"the search for {words} didn't find the generated documents")

        for start, end in itertools.pairwise((0, options.rows // 10, options.rows)):
            say(f"generating {end:,} documents in {engine} …")
            for number in range(start, end, FILES_PER_FOLDER):
                folder_id = meta.mkdir(caller, f"dossier {number}")
                meta.run(_add_files, caller, folder_id, range(number, min(end, number + FILES_PER_FOLDER)), documents)
            common_requests.vacuum_analyse(meta)
            for name, words in SEARCHES.items():
                search(words, 1)
                cpu_s = measure_db_cpu_s(meta.database, partial(search, words, options.repeats)) / options.repeats
                yield WebBenchResult(f"{engine}, {end:,} files, {name}: CPU s", cpu_s, maximum=MAX_CPU_S[engine])
        ((row_bytes,),) = meta.rows("SELECT SUM(LENGTH(content)) FROM search_row")
        for name, size_bytes in (("index rows", int(row_bytes)), ("index on disk", _measure_index_bytes(meta))):
            size_kb = size_bytes / options.rows / 1000
            yield WebBenchResult(f"{engine}, {name}: kB per document", size_kb, maximum=MAX_KB_PER_DOCUMENT)


def _add_files(person: Caller, folder_id: str, numbers: range, documents: list[Document]) -> None:
    cipher = index_rows.get_cipher(person.account_id)
    assert cipher  # noqa: S101 - the account already has a row
    tables: dict[str, list[dict[str, object]]] = {"entry": [], "version": [], "search_row": []}
    for number in numbers:
        name = f"Scan {number}.pdf"
        version_id = new_id()
        common = {"entry_id": new_id(), "version_id": version_id, "created_at": 1}
        names = {"name": name, "name_key": name, "sort_key": sort_key(name)}
        place = {"account_id": person.account_id, "parent_id": folder_id}
        tables["entry"].append({**common, **names, **place, "kind": "file", "modified_at": 1})
        content = {"size_bytes": 100_000, "digest": "blake3:00", "mime_type": "application/pdf"}
        tables["version"].append({**common, **content, "owner_id": person.account_id, "number": 1})
        for kind, data in zip((WORDS, TEXT), documents[number % len(documents)], strict=True):
            sealed = cipher.seal(version_id, kind, data, secrets.token_bytes(NONCE_BYTES))
            row = {"version_id": version_id, "kind": kind, "reader_version": READER_VERSION, "content": sealed}
            tables["search_row"].append(row)
    with bulk.preserve_change_tokens():
        for table, rows in tables.items():
            insert_rows(table, rows)


def _measure_index_bytes(meta: Meta) -> int:
    """Return the space that the index takes, including the database's own overhead."""
    if meta.run(db.is_postgres):
        return int(meta.rows("SELECT pg_total_relation_size('search_row')")[0][0])
    return int(meta.rows("SELECT SUM(pgsize) FROM dbstat WHERE name LIKE '%search_row%'")[0][0])


def _measure_server(folder: Path, text: str, edit_count: int) -> Iterator[WebBenchResult]:
    """Upload and edit a document on an idle server with the production defaults."""
    say("uploading and editing a document …")
    with closing(LocalCluster(folder, 1, production=True)) as cluster:
        cluster.start()
        user = cluster.enroll("person@example.org")
        user.upload("notes.txt", f"original {text}".encode())
        _wait_until_found(user, "original")
        # The drive has just been swept, so this upload waits for a whole interval.
        user.upload("notes.txt", f"second {text}".encode())
        yield WebBenchResult("from upload to findable: s", _wait_until_found(user, "second"), maximum=MAX_FINDABLE_S)

        sizes = []
        for number in range(edit_count + 1):
            user.upload("notes.txt", f"edit{number:04} {text}".encode())
            index_everything(cluster)
            rows: Any = cluster.rows("SELECT SUM(LENGTH(content)) FROM search_row")
            sizes.append(rows[0][0])
        yield WebBenchResult(f"index size after {edit_count} edits, relative", sizes[-1] / sizes[0], maximum=1.1)


def _wait_until_found(user: GrpcUser, word: str) -> float:
    """Return how many seconds it took for a search to find the word."""
    started_s = time.monotonic()
    request = pb.SearchFilesRequest(session_token=user.token, words=word, in_contents=True)
    while not user.cluster.files.SearchFiles(request, timeout=PATIENCE_S).found:
        if time.monotonic() - started_s > PATIENCE_S:
            raise RuntimeError(f"an uploaded document wasn't searchable after {PATIENCE_S} s")
        time.sleep(POLL_INTERVAL_S)
    return time.monotonic() - started_s
