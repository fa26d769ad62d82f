"""Tests that a sender's unverified digest is hidden from others, and can't make them skip an upload."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.core.accounts.access_keys import KeyScope
from cloudgrpc.gateway.meta.files import changes, checksums, copying, files, tree, versions
from cloudgrpc.gateway.meta.files.digests import uploader_id
from cloudgrpc.gateway.meta.links.visits import VisitorPrincipal
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.transfers import deduplication, upload_commit
from support.metadata.meta_database import HOUR, KEEP, LIMITS, upload_request

pytestmark = pytest.mark.quick

DIGEST = f"blake3:{'07' * 32}"
SIZE_BYTES = 5


def put_claimed(database, owner, sender, name="film"):
    """Upload a file whose digest `sender` has reported, and return its entry."""
    upload_id = database.begin(owner, name, SIZE_BYTES)
    database.send(upload_id, 0, SIZE_BYTES)
    stored = database.run(upload_commit.commit, upload_id, [], DIGEST, 1, KEEP, claimed_by=uploader_id(sender))
    return database.run(tree.resolve_entry, owner, stored.file_id)


def test_digest_claimed_by_an_access_key_counts_only_for_that_key(database, alice):
    app, other_app = (
        replace(alice, key=KeyScope(name, name, is_confined=False, is_read_only=False)) for name in ("app", "other app")
    )
    put_claimed(database, alice, sender=app)

    def find_source(person):
        return database.read(deduplication.find, person, [deduplication.RequestedContent(SIZE_BYTES, digest=DIGEST)])[0]

    assert find_source(app)
    assert find_source(alice) == find_source(other_app) == ""


def test_claimed_digest_is_only_shown_to_its_sender_until_it_is_corrected(database, alice, bob):
    file = put_claimed(database, alice, sender=alice)
    database.run(sharing.share, alice, file.entry_id, bob.email, sharing.Terms("read", None))
    people = alice, bob, VisitorPrincipal(alice.account_id, file.entry_id)

    def read_digest(person):
        (version,), _ = database.run(versions.list_page, person, file.entry_id, None, 10)
        assert database.run(files.get_readable, file, person).digest == version.digest
        return version.digest

    assert [read_digest(person) for person in people] == [DIGEST, "", ""]
    database.run(checksums.store_computed, file.version_id, "blake3:ff", "")
    assert {read_digest(person) for person in people} == {"blake3:ff"}


def test_claim_is_verified_if_someone_else_made_it_or_the_owner_shares_anything(database, alice, bob):
    own, foreign = put_claimed(database, alice, sender=alice), put_claimed(database, alice, sender=bob, name="other")
    assert database.run(checksums.list_claims_to_verify) == [foreign.version_id]
    database.run(sharing.share, alice, database.mkdir(alice, "Team"), bob.email, sharing.Terms("read", None))
    assert set(database.run(checksums.list_claims_to_verify)) == {own.version_id, foreign.version_id}


def test_claim_stays_unverified_in_copies_and_deduplicated_uploads(database, alice):
    file = put_claimed(database, alice, sender=alice)
    database.run(copying.copy, alice, file.entry_id, copying.CopyTarget("", "copy"), LIMITS, KEEP)
    request = upload_request(alice, "again", SIZE_BYTES)
    database.run(deduplication.commit, request, file.version_id, DIGEST, HOUR, LIMITS)
    assert database.rows("SELECT claimed_by FROM version") == [(alice.account_id,)] * 3


def test_deduplication_checks_its_source_again_when_it_commits(database, alice, bob):
    file = put_claimed(database, alice, sender=alice)
    database.run(checksums.store_computed, file.version_id, DIGEST, "")
    scope = KeyScope("key", "app", is_confined=True, is_read_only=False)
    folder_key = replace(alice, root_id=database.mkdir(alice, "App"), key=scope)
    shared_id = database.mkdir(bob, "Team")
    database.run(sharing.share, bob, shared_id, alice.email, sharing.Terms("write", None))

    def commit(person, digest=DIGEST, **options):
        request = upload_request(person, "copy", SIZE_BYTES, **options)
        return database.run(deduplication.commit, request, file.version_id, digest, HOUR, LIMITS)

    assert not commit(bob)
    assert not commit(folder_key)
    assert not commit(alice, "blake3:ff")
    assert not commit(alice, parent_id=shared_id)
    assert not commit(VisitorPrincipal(alice.account_id, alice.root_id), link_id="link")
    assert commit(alice)
    database.run(changes.purge, alice, file.entry_id)
    assert not commit(alice)
