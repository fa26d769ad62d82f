"""Select the tests for a run based on their marks and paths.

Each test belongs to exactly one level, and a tier is a set of levels. The selection isn't random and doesn't depend on
the change being tested, so CI always runs the same tests.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, auto


class SuiteLevel(Enum):
    DEFAULT = auto()
    CI = auto()
    SLOW = auto()
    EXECUTABLE = auto()
    RELEASE = auto()
    SOAK = auto()


@dataclass(frozen=True)
class SuiteTier:
    levels: set[SuiteLevel]
    description: str


# The model test, whose histories are the longest tests in CI.
MODEL_TEST_PATH = "tests/drive_model/"

# A bug in these areas can cost users their files, privacy or money, so CI runs their slow tests too.
CRITICAL_PATHS = (
    # Access control
    "tests/access/",
    "tests/accounts/test_site.py",
    "tests/api/test_console_calls.py",
    "tests/api/test_session_cookie.py",
    "tests/nodes/test_joining.py",
    "tests/page/files/test_audience_scenario.py",
    "tests/page/files/test_available_offline.py::test_offline_copy_stays_until_replaced_or_unshared",
    "tests/page/files/test_scanning_and_share_sheet.py::test_scan_keeps_its_name_and_private_folder",
    "tests/serve/test_sudo.py::test_sudo_acts_as",
    "tests/sharing/test_grantees.py",
    # Shared and lost phones
    "tests/page/accounts/test_lost_phones.py",
    "tests/page/accounts/test_signing_in.py::test_sign_in_link_of_another_user",
    "tests/page/files/test_available_offline.py::test_offline_copies_end_with_session",
    "tests/page/files/test_editing.py::test_draft_is_kept_for_its_author",
    "tests/page/files/test_round_trips.py::test_cached_page_does_not_hide_sign_out",
    "tests/page/files/test_scanning_and_share_sheet.py::test_file_shared_after_session_ended",
    "tests/page/files/test_scanning_and_share_sheet.py::test_unsaved_files_are_kept_for_their_owner",
    "tests/page/phone_backup/test_backing_up.py::test_sign_out_or_account_switch",
    "tests/page/photos/test_thumbnails.py::test_sign_out_clears",
    # Payments
    "tests/payments/",
    "tests/page/payments/test_buying.py",
    # Deletion
    "tests/trash/",
    "tests/accounts/test_accounts.py",
    "tests/accounts/test_email_change.py",
    "tests/client/test_disk_names.py",
    "tests/client/test_round_trip.py::test_folder_download_keeps_local_ignore_file",
    "tests/page/files/test_free_up_storage.py",
    "tests/page/phone_backup/test_safe_to_delete.py",
    "tests/replication/test_garbage_collection.py",
    "tests/servers/test_wrong_clock.py",
    "tests/uploads/test_damaged_files.py::test_sending_again",
    "tests/uploads/test_damaged_files.py::test_webdav_checksums",
    "tests/uploads/test_durability.py",
    # Backups
    "tests/backups/",
    "tests/apps/test_restores.py",
    "tests/export/test_from_disks.py",
    "tests/export/test_from_log.py",
    "tests/trust/test_recovery_code.py",
    # Migrations
    "tests/database/",
    "tests/upgrades/",
)

DEFAULT = {SuiteLevel.DEFAULT}
IN_CI = {*DEFAULT, SuiteLevel.CI}
LONG = {SuiteLevel.RELEASE, SuiteLevel.SOAK}
# When a developer selects tests by path or keyword, slow tests run too.
SELECTED_BY_KEYWORD = {*IN_CI, SuiteLevel.SLOW, SuiteLevel.RELEASE}
SELECTED_BY_PATH = {*SELECTED_BY_KEYWORD, SuiteLevel.EXECUTABLE}

# Each tier is an option of pytest.
TIERS = {
    "ci": SuiteTier({SuiteLevel.CI}, "the tests that CI runs after the default run"),
    "release": SuiteTier(SELECTED_BY_PATH - IN_CI, "the tests that CI leaves out, which must pass before a release"),
    "soak": SuiteTier({*SELECTED_BY_KEYWORD, SuiteLevel.SOAK}, "the slow tests and the long runs too"),
}


def get_level(test_id: str, marks: set[str], *, needs_postgres: bool, is_twin: bool, is_sample: bool) -> SuiteLevel:
    """Return a test's level.

    `is_twin` is true for the PostgreSQL case of a test that also runs on SQLite, and `is_sample` for the first case of
    a test marked `sample`.
    """
    if "soak" in marks:
        return SuiteLevel.SOAK
    if "release" in marks:
        return SuiteLevel.RELEASE
    if "executable" in marks:
        return SuiteLevel.EXECUTABLE
    if "story" in marks:
        return SuiteLevel.DEFAULT
    if is_twin and "both_databases" not in marks:
        return SuiteLevel.SLOW
    if "slow" in marks:
        return SuiteLevel.CI if is_sample or test_id.startswith(CRITICAL_PATHS) else SuiteLevel.SLOW
    if "quick" in marks and "lengthy" not in marks and not needs_postgres:
        return SuiteLevel.DEFAULT
    return SuiteLevel.CI


def may_have_default_tests(source: str) -> bool:
    """Return whether a test file's source mentions a mark that puts tests in the default run."""
    return "mark.quick" in source or "mark.story" in source
