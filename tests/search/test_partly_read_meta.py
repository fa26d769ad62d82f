"""Test which documents a search lists as not fully read, and which ones an upgrade reads again."""

from __future__ import annotations

import pytest

from cloudgrpc.core.search.rereading import is_affected, keep_earlier_text
from cloudgrpc.core.search.row_limits import build_rows
from cloudgrpc.core.search.word_lists import StoredText, pack_text
from cloudgrpc.gateway.meta.search import index_state, index_upgrade, sweep
from support.metadata.searched_drive import Documents

pytestmark = pytest.mark.quick

KRIBI = (2.94, 9.91)


@pytest.fixture
def drive(database, alice):
    return Documents(database, alice)


def list_gaps(drive, person, **options):
    page = drive.search(person, "loyer", **options)
    assert page.partly_read_count == len(page.partly_read)
    return {file.path.rpartition("/")[2]: file.reason for file in page.partly_read}


def test_partly_read_list_has_documents_but_not_videos_or_ordinary_photos(drive, database, alice):
    for name in ("old.PPT", "mail.eml", "film.mp4", "~$old.ppt", "letters", "new.pdf"):
        drive.add(name)
    for name in ("ledger.csv", "scan.pdf", "1.txt", "2.txt", "3.txt", "4.txt", "5.txt"):
        drive.add(name, "loyer")
    drive.add_photo("beach.jpg", KRIBI)
    drive.change_rows("ledger.csv", gap="too_long")
    drive.change_rows("scan.pdf", scanned_pages=[2])
    database.put(alice, "export.csv", 11 << 20)
    expected = {"old.PPT": "format", "mail.eml": "format", "ledger.csv": "too_long", "export.csv": "too_large"}
    assert list_gaps(drive, alice, limit=4) == expected
    database.run(index_state.set_has_ocr, has_ocr=False)
    assert list_gaps(drive, alice) == expected | {"scan.pdf": "no_ocr"}


def test_partly_read_list_follows_access_and_hiding(drive, alice, bob):
    for path in ("private.ppt", "Team/shared.ppt", "Team/blocked.ppt", "Locked Folder/secret.ppt"):
        drive.add(path)
    drive.add_photo("fax.tif", KRIBI)
    drive.change_rows("fax.tif", gap="pages")
    drive.hide("fax.tif")
    drive.hide("Locked Folder")
    drive.share("Team", bob, "link_id = 'invitation'")
    drive.take_down("Team/blocked.ppt")
    assert set(list_gaps(drive, bob)) == {"shared.ppt"}
    assert set(list_gaps(drive, alice, count_hidden=True)) == {"private.ppt", "shared.ppt", "blocked.ppt"}


def test_word_list_too_long_for_a_batch_is_searched(drive, alice):
    drive.add("ledger.csv", " ".join(f"{number:040}" for number in range(4000)) + " loyer")
    assert drive.find(alice, "loyer") == ["ledger.csv"]


def test_upgrade_rereads_only_affected_files_and_asks_before_downloading(drive, database, alice):
    texts = {"note.txt": "loyer", "typed.pdf": "loyer " * 100, "stamped.pdf": "loyer " * 20, "killed.odt": ""}
    for name, text in texts.items():
        drive.add(name, text)
    drive.add_photo("receipt.jpg", KRIBI, "loyer")
    drive.add_photo("fax.TIF", KRIBI, "loyer")
    for table in ("search_row", "search_index"):
        database.sql(f"UPDATE {table} SET reader_version = 1")
    database.age("version", "created_at", 1_000_000)
    database.run(index_state.apply_setting, is_on=True)
    for file in database.read(index_upgrade.list_old_files, "", 10):
        database.run(index_upgrade.review, file)

    affected = {"stamped.pdf", "killed.odt", "fax.TIF"}
    assert not database.read(index_upgrade.list_old_files, "", 10)
    assert len(drive.find(alice, "loyer")) == 5
    assert list_gaps(drive, alice) == dict.fromkeys(affected, "outdated")
    assert not database.read(sweep.sweep, alice.account_id, 10).unread
    database.run(index_state.allow_downloads, "admin")
    assert {file.name for file in database.read(sweep.sweep, alice.account_id, 10).unread} == affected


def test_upgrade_rereads_ledger_that_reached_the_old_limit():
    rows = build_rows("achat 150 " * 20_000, False, size_bytes=300_000)
    assert is_affected("ledger.xlsx", 300_000, rows.words, rows.text, reader_version=1)


def test_upgrade_from_0_9_0_rereads_only_affected_types(drive, database, alice):
    affected = {"lease.RTF": "loyer", "page.xls": "<td>loyer</td>", "sums.xlsx": "loyer 12.5", "cut.docx": "loyer"}
    others = {"whole.xlsx": "loyer 12", "note.txt": "<b>loyer 12.5</b>", "long.pdf": "loyer", "short.docx": "loyer"}
    for name, text in (affected | others).items():
        drive.add(name, text)
    drive.add_photo("fax.tif", KRIBI, "loyer")
    for name in ("cut.docx", "long.pdf", "fax.tif"):
        drive.change_rows(name, gap="too_long")
    for table in ("search_row", "search_index"):
        database.sql(f"UPDATE {table} SET reader_version = 2")
    database.run(index_state.apply_setting, is_on=True)
    database.run(index_state.allow_downloads, "admin")
    for file in database.read(index_upgrade.list_old_files, "", 10):
        database.run(index_upgrade.review, file)

    assert not database.read(index_upgrade.list_old_files, "", 10)
    assert len(drive.find(alice, "loyer")) == 9
    assert {file.name for file in database.read(sweep.sweep, alice.account_id, 10).unread} == set(affected)


def test_upgrade_from_0_10_0_rereads_only_misread_accents(drive, database, alice):
    quoted = "loyer «\u00a0payé\u00a0»"
    misread = quoted.encode("cp1252").decode(errors="ignore")
    others = {"whole.txt": f"{quoted} l\u2019œuf… 5 € \U0001f600", "lease.rtf": "loyer", "sums.xlsx": "loyer 12.5"}
    for name, text in ({"note.txt": misread} | others).items():
        drive.add(name, text)
    for table in ("search_row", "search_index"):
        database.sql(f"UPDATE {table} SET reader_version = 3")
    database.run(index_state.apply_setting, is_on=True)
    database.run(index_state.allow_downloads, "admin")
    for file in database.read(index_upgrade.list_old_files, "", 10):
        database.run(index_upgrade.review, file)

    assert [file.name for file in database.read(sweep.sweep, alice.account_id, 10).unread] == ["note.txt"]


@pytest.mark.parametrize(("size_bytes", "is_reread"), [(20_000, False), (400_000, True)])
def test_upgrade_rereads_document_that_may_be_a_pasted_scan(size_bytes, is_reread):
    rows = build_rows("Bail", False, size_bytes)
    assert is_affected("lease.docx", size_bytes, rows.words, rows.text, reader_version=2) == is_reread


def test_rereading_replaces_markup_but_keeps_text_from_ocr():
    page = StoredText("Société", has_pages=False)
    assert keep_earlier_text(page, [], pack_text("<p>Soci&eacute;t&eacute;</p>", False)) == (page, [])
    assert keep_earlier_text(StoredText("", has_pages=False), [0], pack_text(*page)) == (page, [])
