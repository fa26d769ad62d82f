"""Scenario: a server on PostgreSQL with the production defaults keeps every change that it has acknowledged."""

import pytest

from support.clients.file_transfers import CHUNK, content

pytestmark = pytest.mark.story


def test_files_shares_and_quota_on_postgres_survive_killed_gateway(make_production, postgres_database):
    cluster = make_production(database=postgres_database)
    alice = cluster.enroll("alice@example.org")
    bob = cluster.enroll("bob@example.org")
    film = content(CHUNK + 1)
    folder = alice.mkdir("Été")
    file_id = alice.upload("film.bin", film, folder=folder).file_id
    alice.share(folder, bob.email)
    bob.answer(alice.email)

    cluster.kill_gateway()
    cluster.start_gateway()
    assert alice.search(name="FILM") == ["/Été/film.bin"]
    assert bob.download(file_id) == film
    assert alice.storage().used_bytes == len(film)
