"""Show quota usage by category, as a bar with a legend."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import render
from cloudgrpc.core.units import format_size

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.pb import cloud_storage_pb2 as pb

BAR_WIDTH = 50


@dataclass(frozen=True)
class BarSegment:
    words: str
    size: int
    # The character used to draw this segment.
    sign: str
    style: str


def build_segments(info: pb.StorageInfoResponse, usage: pb.StorageUsageResponse) -> list[BarSegment]:
    return [
        BarSegment("your files", usage.live_bytes, "#", "32"),
        BarSegment("previous versions", usage.version_bytes, "v", "36"),
        BarSegment("in the trash", usage.trash_bytes, "t", "33"),
        BarSegment("active uploads", usage.reserved_bytes, "u", "35"),
        BarSegment("free", max(0, info.available_bytes), ".", "2"),
    ]


def draw_bar(segments: Sequence[BarSegment]) -> str:
    """Draw the bar. Each non-empty segment gets at least one cell, and the largest absorbs rounding errors."""
    total = sum(segment.size for segment in segments) or 1
    cells = [max(1, round(segment.size / total * BAR_WIDTH)) if segment.size > 0 else 0 for segment in segments]
    largest = max(range(len(segments)), key=lambda index: (cells[index], index))
    cells[largest] += BAR_WIDTH - sum(cells)
    return "".join(
        render.styled(segment.sign * count, segment.style) for segment, count in zip(segments, cells, strict=True)
    )


def show_bar(info: pb.StorageInfoResponse, usage: pb.StorageUsageResponse) -> None:
    fraction = info.used_bytes / info.allocated_bytes if info.allocated_bytes else float(info.used_bytes > 0)
    print(f"{format_size(info.used_bytes)} of {format_size(info.allocated_bytes)} used ({fraction:.0%})")
    print(f"[{draw_bar(build_segments(info, usage))}]")


def show(info: pb.StorageInfoResponse, usage: pb.StorageUsageResponse) -> None:
    show_bar(info, usage)
    print()
    for segment in build_segments(info, usage):
        print(f"  {render.styled(segment.sign, segment.style)}  {segment.words:<18}{format_size(segment.size):>10}")
    if info.auto_free:
        print(
            "\n"
            "Space is freed automatically: when your upload needs it, the oldest trash and previous versions are "
            "deleted."
        )
    print(f"\n{render.count(usage.total_files, 'file')}, {render.count(usage.total_folders, 'folder')}")
    if usage.usage_by_type:
        print("\nBy type, including previous versions and trash:")
        kinds = sorted(usage.usage_by_type.items(), key=lambda kind: (-kind[1], kind[0]))
        rows = [(format_size(size), render.printable(name)) for name, size in kinds]
        render.print_table(["Size", "Type"], rows, right=["Size"])


def to_json(info: pb.StorageInfoResponse, usage: pb.StorageUsageResponse) -> dict[str, object]:
    """Return the quota and usage as JSON data, in bytes.

    used_bytes is the sum of live_bytes (latest versions), version_bytes (previous versions), trash_bytes and
    reserved_bytes (uploads in progress). by_type gives the bytes used by each MIME type, including previous versions
    and the trash.
    """
    return {
        "allocated_bytes": info.allocated_bytes,
        "used_bytes": info.used_bytes,
        "available_bytes": info.available_bytes,
        "auto_free": info.auto_free,
        "freeable_bytes": info.freeable_bytes,
        "live_bytes": usage.live_bytes,
        "version_bytes": usage.version_bytes,
        "trash_bytes": usage.trash_bytes,
        "reserved_bytes": usage.reserved_bytes,
        "files": usage.total_files,
        "folders": usage.total_folders,
        "by_type": dict(sorted(usage.usage_by_type.items())),
    }
