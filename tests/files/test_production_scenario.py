"""A customer organises their files, with the production defaults."""

import pytest

from support.clients.grpc_user import rejected

pytestmark = pytest.mark.story


def test_file_keeps_content_and_is_searchable_after_it_and_its_folder_move(production):
    alice = production.enroll("alice@example.org")
    school = alice.mkdir("École")
    year = alice.mkdir("2026")
    file_id = alice.upload("draft.txt", b"first").file_id
    alice.upload("draft.txt", b"second")
    alice.move(file_id, year, "Résumé.txt")
    alice.move(year, school)
    with rejected("FAILED_PRECONDITION"):
        alice.move(school, year)

    assert alice.names() == []
    assert alice.search(name="resume") == ["/École/2026/Résumé.txt"]
    assert alice.download(file_id) == b"second"
