"""Test the queue of pages that wait for OCR, and its daily budget, on both databases."""

from __future__ import annotations

import zlib

import pytest
from msgspec.structs import replace

from cloudgrpc.config import Config
from cloudgrpc.core.accounts.site import from_config
from cloudgrpc.core.backups.backup_format import GZIP_WBITS
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.jobs import OCR
from cloudgrpc.core.search.readable_files import SCANNED_PAGES_PER_DAY
from cloudgrpc.core.search.row_limits import add_page, build_rows
from cloudgrpc.core.search.word_lists import unpack_text
from cloudgrpc.gateway.meta.backups import change_log
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.search import index_rows, index_state, indexing_jobs, scan_jobs, sweep
from support.metadata.backups import back_up

pytestmark = pytest.mark.quick

SIZE_BYTES = 1000
PAGE_US = DAY_US // SCANNED_PAGES_PER_DAY


@pytest.fixture(autouse=True)
def enabled(database):
    database.run(index_rows.enable)
    database.age("search_index", "created_at", 1_000_000)


def add_scan(database, person, name, pages, text=""):
    database.put(person, name, SIZE_BYTES)
    (file,) = database.read(sweep.sweep, person.account_id, 10).unread
    database.run(sweep.add_jobs, person.account_id, [file])
    rows = build_rows(text, has_pages=True, size_bytes=SIZE_BYTES)
    database.run(indexing_jobs.finish, person.account_id, file.version_id, *rows, scanned_pages=pages)
    return file.version_id


def read_page(database, person, version_id):
    """Pretend to read a file's next page. Return its number, or None if it has to wait."""
    page = database.run(scan_jobs.claim, person.account_id, version_id)
    if page:
        database.run(scan_jobs.finish, page, *add_page(page.job.text, page.number, f"scan{page.number}", SIZE_BYTES))
    return page and page.number


def get_pages(database, version_id):
    return unpack_text(database.read(index_rows.load, version_id).text).text.split("\f")


def test_scan_resumes_at_its_next_page_after_a_crash(database, alice):
    version_id = add_scan(database, alice, "a.pdf", [1, 3, 5], "\ftyped\fstamp")
    assert read_page(database, alice, version_id) == 1
    assert database.run(scan_jobs.claim, alice.account_id, version_id).number == 3
    database.age("job", "due_at", OCR.lease_us)
    assert [read_page(database, alice, version_id) for _ in range(3)] == [3, 5, None]
    assert get_pages(database, version_id) == ["scan1", "typed", "stamp scan3", "", "scan5"]


def test_scan_over_daily_budget_waits_without_holding_up_other_accounts(database, alice, bob):
    assert read_page(database, alice, add_scan(database, alice, "first.pdf", [1]))
    # Leave a budget of two pages.
    database.sql(f"UPDATE pace SET due_at = due_at + {DAY_US - 3 * PAGE_US} WHERE SUBSTR(name, 1, 7) = 'scanned'")
    long_id = add_scan(database, alice, "long.pdf", [1, 2, 3])
    assert not read_page(database, alice, long_id)
    assert not database.read(queue.is_any_due, OCR)
    short_id = add_scan(database, alice, "short.pdf", [1, 2])
    assert [read_page(database, alice, short_id) for _ in range(2)] == [1, 2]
    assert not read_page(database, alice, add_scan(database, alice, "last.pdf", [1]))
    assert read_page(database, bob, add_scan(database, bob, "other.pdf", [1]))

    for table in ("job", "pace"):
        database.age(table, "due_at", DAY_US)
    assert read_page(database, alice, long_id) == 1


@pytest.mark.parametrize(
    ("join", "sells", "is_read"), [("open", False, False), ("closed", True, False), ("invitation", False, True)]
)
def test_daily_budget_only_applies_with_open_sign_up_or_sales(database, alice, join, sells, is_read):
    read_page(database, alice, add_scan(database, alice, "first.pdf", [1]))
    database.sql(f"UPDATE pace SET due_at = due_at + {DAY_US - PAGE_US} WHERE SUBSTR(name, 1, 7) = 'scanned'")
    has_budget = database.read(scan_jobs.needs_budget, replace(from_config(Config()), join=join, sells=sells))
    version_id = add_scan(database, alice, "next.pdf", [1])
    assert bool(database.run(scan_jobs.claim, alice.account_id, version_id, has_budget=has_budget)) == is_read


def test_copy_of_waiting_scan_reuses_its_ocr(database, alice, bob):
    original_id = add_scan(database, alice, "a.pdf", [1])
    copy_id = add_scan(database, bob, "b.pdf", [])
    chunk = f"(SELECT chunk_id FROM extent WHERE version_id = '{original_id}')"
    database.sql(f"UPDATE extent SET chunk_id = {chunk} WHERE version_id = '{copy_id}'")
    database.run(index_rows.copy, original_id, copy_id)
    assert read_page(database, bob, copy_id) == 1
    assert not read_page(database, alice, original_id)
    assert get_pages(database, original_id) == ["scan1"]


def test_scan_moved_to_locked_folder_is_not_read(database, alice):
    version_id = add_scan(database, alice, "a.pdf", [1])
    page = database.run(scan_jobs.claim, alice.account_id, version_id)
    folder_id = database.mkdir(alice, "Locked Folder")
    database.sql(f"UPDATE entry SET is_hidden = TRUE WHERE entry_id = '{folder_id}'")
    database.sql(f"UPDATE entry SET parent_id = '{folder_id}' WHERE name = 'a.pdf'")
    database.run(scan_jobs.finish, page, b" secret ", b"")
    assert not read_page(database, alice, version_id)
    assert database.read(index_rows.load, version_id).words == b""


def test_waiting_scan_that_is_only_on_remote_nodes_needs_admin(database, alice):
    version_id = add_scan(database, alice, "a.pdf", [1])
    database.age("version", "created_at", DAY_US)
    assert not read_page(database, alice, version_id)
    assert database.read(sweep.measure_progress).waiting_files == 1
    database.run(index_state.allow_downloads, "admin")
    database.age("job", "due_at", DAY_US)
    assert read_page(database, alice, version_id)


def test_scan_counts_as_being_read_unless_tesseract_is_missing(database, alice):
    version_id = add_scan(database, alice, "a.pdf", [1])
    assert database.read(scan_jobs.list_unread, alice.account_id) == {version_id}
    database.run(index_state.set_has_ocr, has_ocr=False)
    assert database.read(scan_jobs.list_unread, alice.account_id) == set()


def test_search_jobs_stay_out_of_backups_and_change_log(database, alice):
    database.run(change_log.set_change_tracking, is_on=True)
    add_scan(database, alice, "a.pdf", [1])
    assert database.rows("SELECT DISTINCT key_1 FROM change_mark WHERE table_name = 'job'") == [("preview",)]
    backed_up = zlib.decompressobj(wbits=GZIP_WBITS).decompress(back_up(database))
    assert b'"preview"' in backed_up
    assert b'"ocr"' not in backed_up
