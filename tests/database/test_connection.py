"""Tests for PostgreSQL connections: failover to another server, and TLS."""

from __future__ import annotations

import select
import socket
import socketserver
import threading
from contextlib import closing, contextmanager, suppress
from typing import TYPE_CHECKING

import grpc
import peewee
import pytest
import requests
from msgspec.structs import replace

from cloudgrpc import config
from cloudgrpc.errors import DatabaseUnavailable, SettingsWrong
from cloudgrpc.gateway.meta import connection, db
from cloudgrpc.gateway.meta.backups import inspection
from cloudgrpc.host.doctor import checks_database
from support.clients.admin_cli import admin
from support.clients.dav_client import DavClient
from support.clients.file_transfers import new_user
from support.clusters.settings import IDLE
from support.metadata.meta_database import database_settings, opened
from support.processes.program import HOST, free_port
from support.servers.postgres import Database, Postgres
from support.servers.smtp import SelfSignedCertificate

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

pytestmark = [pytest.mark.both_databases, pytest.mark.quick, pytest.mark.usefixtures("keyring")]

DEMOTE = "SET default_transaction_read_only = on"


def test_read_only_server_is_unavailable_until_writable_again(
    postgres: Postgres, postgres_database: Database, tmp_path: Path
) -> None:
    postgres._sql(f"ALTER DATABASE {postgres_database.name} {DEMOTE}")
    with opened(database_settings(postgres_database), tmp_path) as meta:
        with pytest.raises(DatabaseUnavailable, match="read-only"):
            meta.sql("CREATE TABLE written ()")
        meta.race([db.now] * 8)  # pool more read-only connections than one call's retries could use up
        postgres._sql(f"ALTER DATABASE {postgres_database.name} RESET ALL")
        meta.sql("CREATE TABLE written ()")
        with pytest.raises(peewee.InternalError):
            meta.read(meta.database.engine.execute_sql, "DROP TABLE written")


def test_writes_fail_over_to_new_primary(postgres: Postgres, postgres_database: Database, tmp_path: Path) -> None:
    second = Postgres(postgres.reaper)
    try:
        second._sql(f"CREATE DATABASE {postgres_database.name}")
        settings = replace(database_settings(postgres_database), host=f"{HOST}, {HOST}:{second.port}")
        with opened(settings, tmp_path) as meta:
            assert meta.rows("SELECT inet_server_port()") == [(postgres.port,)]
            postgres._sql(f"ALTER DATABASE {postgres_database.name} {DEMOTE}")
            meta.sql(DEMOTE)
            meta.sql("CREATE TABLE written AS SELECT inet_server_port()")
            assert meta.rows("SELECT * FROM written") == [(second.port,)]
        assert not inspection.inspect_postgres(settings).is_standby
    finally:
        second.stop()


@contextmanager
def tls_proxy(certificate: SelfSignedCertificate, port: int) -> Iterator[int]:
    """Yield the port of a proxy that adds TLS, since the test PostgreSQL was built without TLS support."""

    class Proxy(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            self.request.recv(8)  # SSLRequest
            self.request.send(b"S")
            with (
                suppress(OSError),
                certificate.context().wrap_socket(self.request, server_side=True) as client,
                closing(socket.create_connection((HOST, port))) as server,
            ):
                while data := (source := select.select([client, server], [], [])[0][0]).recv(1 << 16):
                    (server if source is client else client).sendall(data)

    with socketserver.ThreadingTCPServer((HOST, 0), Proxy) as proxy:
        threading.Thread(target=proxy.serve_forever, args=(0.01,)).start()
        try:
            yield proxy.server_address[1]
        finally:
            proxy.shutdown()


def test_verify_full_requires_tls_trusted_ca_and_matching_hostname(postgres_database: Database, tmp_path: Path) -> None:
    certificate = SelfSignedCertificate.make(tmp_path, names="DNS:localhost")
    with tls_proxy(certificate, postgres_database.port) as port:
        right = replace(
            database_settings(postgres_database),
            host="localhost",
            port=port,
            sslmode="verify-full",
            ca_file=str(certificate.file),
        )
        with opened(right, tmp_path) as meta:
            assert meta.rows("SELECT 1") == [(1,)]
        for wrong in (
            replace(right, host=HOST),
            replace(right, ca_file=""),
            replace(right, port=postgres_database.port),
        ):
            with opened(wrong, tmp_path) as meta, pytest.raises(DatabaseUnavailable):
                meta.rows("SELECT 1")
            with pytest.raises(DatabaseUnavailable, match=r"SSL|certificate"):
                inspection.inspect_postgres(wrong)


@pytest.mark.parametrize(
    "variables", [{"DB_HOST": "a,,b"}, {"DB_HOST": "a:0"}, {"DB_HOST": "a:b"}, {"DB_SSLMODE": "on"}]
)
def test_invalid_host_list_or_sslmode_is_rejected(variables: dict[str, str], tmp_path: Path) -> None:
    with pytest.raises(SettingsWrong):
        config.load(environment=variables, folder=tmp_path)


def test_hosts_can_be_ipv6_addresses_or_unix_sockets() -> None:
    assert config.Database(host="::1,[::1]:7,/run/pg").servers == [("::1", 5432), ("::1", 7), ("/run/pg", 5432)]


@pytest.mark.parametrize(
    ("host", "chosen", "sslmode"),
    [
        ("1.2.3.4", "", "verify-full"),
        ("10.0.0.5,[2a00::1]:5433", "", "verify-full"),
        ("public.example.org", "", "verify-full"),
        ("unknown.example.org", "", "verify-full"),
        ("1.2.3.4", "require", "require"),
        *((host, "", "prefer") for host in ("private.example.org", "10.0.0.5", "postgres", "db.lan", "/run/pg")),
    ],
)
def test_certificate_is_verified_by_default_if_address_is_public(
    host: str, chosen: str, sslmode: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def resolve(name: str, *_args: object, **_options: object) -> list[tuple[object, ...]]:
        addresses = {"public.example.org": "1.2.3.4", "private.example.org": "10.0.0.5"}
        if name not in addresses:
            raise socket.gaierror
        return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", (addresses[name], 0))]

    monkeypatch.setattr(socket, "getaddrinfo", resolve)
    monkeypatch.delenv("PGSSLMODE", raising=False)
    parameters = connection.build_parameters(config.Database(host=host, sslmode=chosen), "test")
    assert (parameters["sslmode"], bool(parameters["sslrootcert"])) == (sslmode, sslmode == "verify-full")


def test_gateway_without_sslmode_starts_with_warning(
    make_cluster: Callable[..., LocalCluster], postgres_database: Database
) -> None:
    hosts = f"{HOST},standby.internal"  # the first host responds, so the second is never resolved
    cluster = make_cluster(nodes=0, database=postgres_database, database_host=hosts, **IDLE)
    assert "! The connection to PostgreSQL uses sslmode prefer" in admin(cluster, "--status")
    assert "verify-full" in cluster.gateway.err.read_text()
    findings = checks_database.run_checks(
        config.Config(database=replace(database_settings(postgres_database), host=hosts))
    )
    assert any("verify-full" in finding.to_do for finding in findings)


@pytest.mark.slow
def test_clients_are_not_told_where_unavailable_database_is(postgres, postgres_database, make_cluster):
    http_port = free_port()
    cluster = make_cluster(nodes=1, start=False, web_port=free_port(), http_port=http_port, **IDLE)
    cluster.database = postgres_database
    cluster.start()
    anna = new_user(cluster)
    dav = DavClient(anna)
    postgres._sql(f"ALTER DATABASE {postgres_database.name} ALLOW_CONNECTIONS false")
    postgres._sql(f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '{postgres_database.name}'")

    def read_readiness():
        return requests.get(f"http://{HOST}:{http_port}/readyz", timeout=60)

    # Until then, the errors come from the closed connections.
    cluster.wait(lambda: read_readiness().status_code == 503)
    cluster.wait(
        lambda: dav("GET", "/a", 503) is not None and "not currently accepting" in cluster.gateway.err.read_text()
    )
    with pytest.raises(grpc.RpcError) as rejection:
        anna.resolve("/")
    grpc_text = f"{rejection.value.details()} {rejection.value.trailing_metadata()}"
    for text in (grpc_text, dav("GET", "/a", 503).text, read_readiness().text):
        assert "database is unavailable" in text
        assert postgres_database.name not in text
        assert str(postgres_database.port) not in text
    postgres._sql(f"ALTER DATABASE {postgres_database.name} ALLOW_CONNECTIONS true")
