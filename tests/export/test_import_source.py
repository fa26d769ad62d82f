"""Next to a server's export, an import skips only what the export wrote, and measures it."""

import pytest

from cloudgrpc.client.admin.folder_import import skipped, source

pytestmark = pytest.mark.quick


def test_import_keeps_files_next_to_an_export_and_measures_skipped_folders(tmp_path):
    kept = ["will.txt", "letters/to@home", "scan@2x.png"]
    exported = [".cloudgrpc-export/index.sqlite3", "a@b.org/1", "a@b.org/folder/2", "a@b.org.json", "earlier/3"]
    for name in kept + exported:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(b"12345")
    tree = source.scan(tmp_path, source.ImportExcludes([], keeps_leftovers=False))
    assert {file.path for file in tree.files} == {tmp_path / name for name in kept}
    assert {item.path.name: (item.file_count, item.size_bytes) for item in skipped.measure(tree)} == {
        ".cloudgrpc-export": (1, 5),
        "a@b.org": (2, 10),
        "a@b.org.json": (1, 5),
        "earlier": (1, 5),
    }
