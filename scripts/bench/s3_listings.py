"""Measure the first and last pages of S3 listings, and how long a batch deletion makes another user wait.

The objects are clones of a real one, inserted by SQL. CPU time is that of the gateway and PostgreSQL together.
"""

from __future__ import annotations

from contextlib import ExitStack, closing
from functools import partial
from typing import TYPE_CHECKING, Any

from bench import dav, large
from bench.crowd_database import DeployedPostgres
from bench.web import WebBenchResult
from cloudgrpc.gateway.meta.models import new_id
from environment import say
from support.clients.s3_client import S3Client
from support.clusters.cluster import LocalCluster
from support.metadata import large_folder
from support.processes.program import free_port

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser

# A listing queries each folder, so small folders are its hardest case.
KEYS_PER_FOLDER = 10
MAX_LAST_PAGE_RATIO = 1.5


def measure(disk: Path, engine: str, options: argparse.Namespace) -> Iterator[WebBenchResult]:
    with ExitStack() as cleanup:
        database = DeployedPostgres.started(cleanup).fresh_database() if engine == "PostgreSQL" else None
        settings: dict[str, Any] = {"quick": False, "web_port": free_port(), **dav.UNLIMITED}
        cluster = LocalCluster(disk, 1, capacity_gb=100, database=database, as_deployed=True, **settings)
        cleanup.enter_context(closing(cluster)).start()
        say(f"generating two buckets of {options.rows:,} objects on {engine} …")
        flat = _fill_bucket(cluster.enroll("flat@example.org"), options.rows, 1)
        spread = _fill_bucket(cluster.enroll("spread@example.org"), options.rows, options.rows // KEYS_PER_FOLDER)
        if database:
            large_folder.vacuum(cluster)
        large.wait_for_change_log(cluster)
        listings = {
            "one folder": (flat, {}),
            "one folder, delimiter": (flat, {"Prefix": "000000/", "Delimiter": "/"}),
            "many folders": (spread, {}),
            "many folders, delimiter": (spread, {"Delimiter": "/"}),
        }
        for name, (client, query) in listings.items():
            yield from _measure_listing(f"{engine}, {name}", client, query, options)
        yield from _measure_deletion(engine, spread, options.page_size)


def _fill_bucket(user: GrpcUser, key_count: int, folder_count: int) -> S3Client:
    client = S3Client(user, "bench")
    client.create_bucket()
    client.put("original", b"content")
    file_id = user.resolve("/bench/original").file.file_id
    folders = {new_id(): f"{number:06}" for number in range(folder_count)}
    add_folders = large_folder.add_folders_statement(user.resolve("/bench").folder.folder_id, folders)
    large_folder.execute(user.cluster, [add_folders, *large_folder.clone_statements(file_id, list(folders), key_count)])
    client.delete_object(Key="original")
    return client


def _measure_listing(
    name: str, client: S3Client, query: dict[str, str], options: argparse.Namespace
) -> Iterator[WebBenchResult]:
    say(f"listing {name} …")
    list_page = partial(client.list_objects_v2, MaxKeys=options.page_size, **query)
    list_last_page = list_page
    while token := list_last_page().get("NextContinuationToken"):
        list_last_page = partial(list_page, ContinuationToken=token)

    cpu_s = {list_page: 0.0, list_last_page: 0.0}
    for _ in range(options.repeats):
        for request in cpu_s:
            before_s, _ = large.read_usage(client.user.cluster)
            request()
            cpu_s[request] += large.read_usage(client.user.cluster)[0] - before_s
    first_ms, last_ms = (cpu_s[request] / options.repeats * 1000 for request in (list_page, list_last_page))
    yield WebBenchResult(f"{name}: first page, CPU ms", first_ms)
    yield WebBenchResult("  last page, CPU ms", last_ms, first_ms * MAX_LAST_PAGE_RATIO)


def _measure_deletion(engine: str, client: S3Client, count: int) -> Iterator[WebBenchResult]:
    cluster = client.user.cluster
    keys = [listed["Key"] for listed in client.list_objects_v2(MaxKeys=count)["Contents"]]
    delete = partial(large.delete_objects, client, keys)
    figures = large.measure_one(cluster, cluster.enroll("bystander@example.org"), "delete", delete)
    yield WebBenchResult(f"{engine}, deleting {count:,} keys: response, s", figures.reply_s)
    yield WebBenchResult("  CPU ms per key", figures.cpu_s * 1000 / len(keys))
    yield WebBenchResult("  another user's longest wait, s", figures.longest_wait_s)
    yield WebBenchResult("  longest write, CPU s", figures.longest_write_cpu_s)
