"""Run the program that's archived in the executable, as PyInstaller's loader does once it has loaded libpython.

Usage: start.py PROGRAM [ARGUMENT ...]. Most of the standard library can't be imported until the archive's own importer
is installed. PyInstaller/archive/readers.py describes the format.
"""

import marshal
import os
import sys
import zlib

COOKIE_MAGIC = b"MEI\014\013\012\013\016"
COOKIE_BYTES = 88
# Only the executable's section headers come after the cookie.
TAIL_BYTES = 16384
ENTRY_HEADER_BYTES = 18
MODULE, SCRIPT, MODULE_ARCHIVE = b"msz"


def read_numbers(data: bytes, offset: int) -> list[int]:
    """Return the three 32-bit numbers at an offset."""
    return [int.from_bytes(data[start : start + 4]) for start in range(offset, offset + 12, 4)]


def read_archive(path: str) -> list[tuple[int, str, int, bytes]]:
    """Return each entry's kind, name and offset in the file, and its content if it's a module or script."""
    entries = []
    with open(path, "rb") as file:
        tail_start = file.seek(-TAIL_BYTES, os.SEEK_END)
        tail = file.read()
        cookie = tail.rindex(COOKIE_MAGIC)
        archive_bytes, table_offset, table_bytes = read_numbers(tail, cookie + len(COOKIE_MAGIC))
        archive_start = tail_start + cookie + COOKIE_BYTES - archive_bytes
        file.seek(archive_start + table_offset)
        table = file.read(table_bytes)

        position = 0
        while position < table_bytes:
            entry_bytes, offset, content_bytes = read_numbers(table, position)
            name_start = position + ENTRY_HEADER_BYTES
            is_compressed, kind = table[name_start - 2 : name_start]
            position += entry_bytes
            content = b""
            if kind in (MODULE, SCRIPT):
                file.seek(archive_start + offset)
                content = zlib.decompress(file.read(content_bytes)) if is_compressed else file.read(content_bytes)
            entries.append((kind, table[name_start:position].rstrip(b"\0").decode(), archive_start + offset, content))
    return entries


def main() -> None:
    bundle = os.path.dirname(os.path.dirname(__file__))
    # The loader has set this variable to its own path.
    sys.executable = os.environ["_PYI_ARCHIVE_FILE"]
    sys.prefix = sys.base_prefix = sys.exec_prefix = sys.base_exec_prefix = bundle
    del sys.argv[0]
    sys.orig_argv = sys.argv.copy()
    entries = read_archive(sys.executable)
    (modules_offset,) = [offset for kind, _, offset, _ in entries if kind == MODULE_ARCHIVE]
    vars(sys).update(_MEIPASS=bundle, _pyinstaller_pyz=f"{sys.executable}?{modules_offset}")

    # The modules come first. The scripts install the importer, run PyInstaller's hooks and then start the program.
    program = sys.modules["__main__"] = type(sys)("__main__")
    for kind, name, _, content in entries:
        if content:
            module = program if kind == SCRIPT else sys.modules.setdefault(name, type(sys)(name))
            module.__file__ = f"{bundle}/{name}.py"
            exec(marshal.loads(content), vars(module))  # noqa: S102, S302 - the executable's own code


if __name__ == "__main__":
    main()
