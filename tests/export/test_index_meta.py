"""The export index gives every file a turn to be read again."""

from contextlib import closing

import pytest

from cloudgrpc.gateway.meta.export.index import ExportIndex, IndexedFile

pytestmark = pytest.mark.quick


def test_thirty_runs_verify_each_file_once_even_if_accounts_alternate(tmp_path):
    path = tmp_path.resolve() / "index"
    files = {account: [f"{account}/{number}" for number in range(45)] for account in ("anna", "ben")}
    with closing(ExportIndex(path)) as index:
        index.add(IndexedFile(name, name, "") for names in files.values() for name in names)
    verified = []
    for account in [*files] * 30:
        with closing(ExportIndex(path)) as index:
            verified += [name for name in files[account] if index.is_due_for_verification(name, account)]
            index.record_run([account])
    assert sorted(verified) == sorted(files["anna"] + files["ben"])
