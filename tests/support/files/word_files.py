"""Build a file in Word's old binary format."""

import struct


def build_doc(text: str) -> bytes:
    """Build a Word 97 file with one piece of text. Its sectors are the FAT, the directory and two streams of eight."""
    word = bytearray(4096)
    struct.pack_into("<HH6xH20xH28xH12xI72xH", word, 0, 0xA5EC, 193, 0x0200, 14, 22, len(text), 93)
    pieces = struct.pack("<BIIIHIH", 2, 16, 0, len(text), 0, 2048, 0)
    struct.pack_into("<II", word, 0x1A2, 0, len(pieces))
    struct.pack_into("2048s", word, 2048, text.encode("utf-16-le"))
    fields = (62, 3, 0xFFFE, 9, 6, 1, 1, 0, 4096, -2, 0, -2, 0, 0)
    header = struct.pack("<8s16x5H10x9i", bytes.fromhex("d0cf11e0a1b11ae1"), *fields)
    fat = struct.pack("<18i", -3, -2, *range(3, 10), -2, *range(11, 18), -2)
    entries = [("Root Entry", 5, -1, 1, -2, 0), ("WordDocument", 2, 2, -1, 2, 4096), ("1Table", 2, -1, -1, 10, 4096)]
    directory = b"".join(
        struct.pack("<64sHBB3i36xiQ", name.encode("utf-16-le"), 2 * len(name) + 2, kind, 1, left, -1, *rest)
        for name, kind, left, *rest in entries
    )
    sectors = header.ljust(512, b"\xff") + fat.ljust(512, b"\xff") + directory.ljust(512, b"\0")
    return sectors + word + pieces.ljust(4096, b"\0")
