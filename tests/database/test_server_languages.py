"""Tests against PostgreSQL servers that report errors in French or German, and a pooler that has its own error
messages.
"""

import subprocess
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import psycopg2
import pytest

from cloudgrpc.errors import Exit
from support.processes.installed_programs import installed
from support.processes.program import PATIENCE_S
from support.servers.pgbouncer import pooled
from support.servers.postgres import Postgres

pytestmark = pytest.mark.release

# Servers on Windows send messages in their code page, which isn't valid UTF-8.
WRONG_PASSWORD_MESSAGES = {"fr_FR.UTF-8": "échouée", "fr_FR.CP1252": "échouée", "de_DE.UTF-8": "fehlgeschlagen"}
# These Python versions, including Debian 12's, drop an error message that isn't valid UTF-8.


class TranslatedPostgres(Postgres):
    """Debian's PostgreSQL server, used because the build that the other tests run has no translations."""

    def __init__(self, reaper, locale):
        self.locale = locale
        super().__init__(reaper)

    def _create(self, primary):
        super()._create(primary)
        language, encoding = self.locale.split(".")
        subprocess.run([installed("localedef"), "-i", language, "-f", encoding, self.folder / self.locale], check=True)
        rules = self.folder / "data" / "pg_hba.conf"
        rules.write_text("host all anna 127.0.0.1/32 scram-sha-256\nhost all postgres 127.0.0.1/32 trust\n")
        with (self.folder / "data" / "postgresql.conf").open("a") as file:
            file.write(f"lc_messages = '{self.locale}'\n")

    def _bin_folder(self):
        return Path(installed(*map(str, Path("/usr/lib/postgresql").glob("*/bin/initdb")), "initdb")).parent

    def _environment(self):
        return {"LOCPATH": str(self.folder), "LC_ALL": self.locale if (self.folder / self.locale).exists() else "C"}


@pytest.fixture(scope="module", params=WRONG_PASSWORD_MESSAGES)
def server(request, postgres):
    server = TranslatedPostgres(postgres.reaper, request.param)
    server._sql("CREATE ROLE anna LOGIN PASSWORD 'right'")
    yield server
    server.stop()


def get_startup_error(make_cluster, database):
    cluster = make_cluster(start=False)
    cluster.database = database
    result = cluster.run("gateway", "--data-dir", str(cluster.data), timeout_s=2 * PATIENCE_S)
    assert result.returncode == Exit.UNAVAILABLE
    assert "Traceback" not in result.stderr
    assert "check [database] host, port, name, user and password" in result.stderr
    return result.stderr


def test_wrong_password_error_gives_cause_on_every_python_version(server, make_cluster):
    cluster = make_cluster(start=False)
    cluster.database = replace(server.fresh_database(), user="anna", password="wrong")
    gateway = cluster.start_gateway(ready=False)
    causes = (WRONG_PASSWORD_MESSAGES[server.locale], "check the user, password")
    cluster.wait(lambda: any(cause in gateway.err.read_text() for cause in causes), what="a cause")


def test_gateway_exits_with_server_message_on_wrong_password(server, make_cluster):
    database = replace(server.fresh_database(), user="anna", password="wrong")
    assert WRONG_PASSWORD_MESSAGES[server.locale] in get_startup_error(make_cluster, database)


@pytest.mark.parametrize("wrong", [{"name": "absent"}, {"user": "absent"}])
def test_gateway_exits_on_unknown_database_or_user(server, make_cluster, wrong):
    assert "absent" in get_startup_error(make_cluster, replace(server.fresh_database(), **wrong))


def test_gateway_waits_for_stopping_server_and_starts_when_it_returns(server, make_cluster):
    cluster = make_cluster(start=False)
    cluster.database = server.fresh_database()
    data = server.folder / "data"
    with closing(
        psycopg2.connect(host=server.host, port=server.port, user=server.user)
    ):  # an open connection delays the shutdown
        server._run("pg_ctl", "stop", "-D", data, "-m", "smart", "-W")
        cluster.wait(lambda: "stopping" in (data / "postmaster.pid").read_text(), what="the server's shutdown")
        gateway = cluster.start_gateway(ready=False)
        cluster.wait(lambda: "waiting for" in gateway.err.read_text(), what="a gateway that waits")
        assert "FATAL" in gateway.err.read_text()
    cluster.wait(lambda: not (data / "postmaster.pid").exists(), what="the server's end")
    server.start()
    cluster.wait_ready(gateway, cluster.port)


def test_gateway_exits_on_database_unknown_to_pooler(postgres_database, make_cluster, tmp_path):
    with pooled(postgres_database, tmp_path) as database:
        assert "no such database" in get_startup_error(make_cluster, replace(database, name="absent"))
