"""Work out which schema a backup, change log segment or journal was written with, and what its tables are called.

Some releases listed fewer migrations than they had applied, so that the previous release would accept their files.

The files that 0.6.0 and earlier stored on the nodes have no writer, generation or history. Those can't be derived from
one file, so `core.backups.timelines` orders such files by name.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Collection

# Backups and segments from these releases leave migrations 0022 to 0027 out of their list. Release 0.7.0 ended at 0023,
# but the others only add tables and columns.
_UNLISTING_RELEASES = ("0.7.0", "0.8.0", "0.9.0")
_LAST_LISTED = "0021_lasting"
_LAST_UNLISTED = "0027_places"

# A journal is a differential backup of the payments and revocations, which 0.4.0 to 0.9.0 stored on the nodes. Every
# journal lists the migrations of 0.4.0.
_JOURNAL_SCHEMAS = {
    "0.5.0": "0020_selling",
    "0.6.0": _LAST_LISTED,
    **dict.fromkeys(_UNLISTING_RELEASES, _LAST_UNLISTED),
}
# The sections of a journal for the rows that 0.4.0 couldn't represent.
_JOURNAL_TABLES = {"payment_0020": "payment", "voucher_0020": "voucher"}

# Tables that a migration has dropped or renamed.
FORMER_TABLES = ("journal_change", "money_change", "wanted_copy")


def find_last_migration(program: str, listed: Collection[str], *, is_journal: bool = False) -> str:
    """Return the last migration of the database that a file came from. `program` and `listed` are from its header."""
    last_listed = max(listed, default="")
    if is_journal:
        return _JOURNAL_SCHEMAS.get(program, last_listed)
    return _LAST_UNLISTED if program in _UNLISTING_RELEASES and last_listed == _LAST_LISTED else last_listed


def get_table_name(section: str) -> str:
    return _JOURNAL_TABLES.get(section, section)


def has_entry_numbers(listed: Collection[str]) -> bool:
    return "0016_photos_and_devices" in listed


def has_change_log(listed: Collection[str]) -> bool:
    """Return whether the server that wrote a backup also kept a change log on its nodes."""
    return "0021_lasting" in listed
