"""Keep the client library's old import paths working for programs that still use them.

For example, `from cloudgrpc.clients.session import Session` still works, with a DeprecationWarning that gives the new
path. CloudGrpc itself doesn't import this module or `cloudgrpc.rpc`, because they would slow down startup.
"""

from __future__ import annotations

import importlib
import sys
import warnings
from functools import partial
from types import ModuleType

# Old path -> new path, both relative to `cloudgrpc`. A name inside a module is listed only if it has changed.
MOVED = {
    "clients": "client",
    "clients.address": "client.address",
    "clients.batches": "client.transfers.batches",
    "clients.calls": "client.transfers.retries",
    "clients.flags": "terminal.flags",
    "clients.local_files": "client.transfers.local_files",
    "clients.local_files.flush_folder": "system.flushing.flush_folder",
    "clients.local_files.name_fault": "client.transfers.local_files.find_name_error",
    "clients.local_tree": "client.transfers.local_tree",
    "clients.long_upload": "client.transfers.resumable_upload",
    "clients.long_upload.Kept": "client.transfers.resumable_upload.UploadProgress",
    "clients.long_upload.LongUpload": "client.transfers.resumable_upload.ResumableUpload",
    "clients.many": "client.transfers.parallel",
    "clients.many.Crew": "client.transfers.parallel.WorkerPool",
    "clients.parts": "client.transfers.partial_file",
    "clients.parts.FLAGS": "system.files.LOCKED_FLAGS",
    "clients.parts.MOST_BYTES": "client.transfers.partial_file.MAX_BYTES",
    "clients.parts.Part": "client.transfers.partial_file.PartialFile",
    "clients.parts.part_name": "client.transfers.partial_file.make_partial_name",
    "clients.parts.place_link": "client.transfers.partial_file.create_symlink",
    "clients.places": "client.places",
    "clients.places.Place": "client.places.RemotePlace",
    "clients.places.members_of": "client.places.build_children",
    "clients.progress": "terminal.progress_bar",
    "clients.progress.LEAST_S": "terminal.progress_bar.MIN_WINDOW_S",
    "clients.progress.Meter": "client.progress.Meter",
    "clients.progress.Pace": "terminal.progress_bar.SpeedMeter",
    "clients.progress.Unwatched": "client.progress.Unwatched",
    "clients.progress.metered": "terminal.progress_bar.show_progress",
    "clients.ranges": "client.transfers.ranges",
    "clients.receiving": "client.transfers.file_download",
    "clients.remote_tree": "client.transfers.folder_download",
    "clients.render": "terminal.render",
    "clients.render.pace": "terminal.render.speed_text",
    "clients.render.shown": "terminal.render.printable",
    "clients.render.span": "terminal.render.duration_text",
    "clients.render.when": "terminal.render.local_time",
    "clients.search": "client.search",
    "clients.search.place_of": "client.search.to_remote_place",
    "clients.self_test": "servers.demo.self_test",
    "clients.sending": "client.transfers.sending",
    "clients.session": "client.session",
    "clients.shared_by_me": "client.shared_by_me",
    "clients.shared_with_me": "client.shared_with_me",
    "clients.source": "client.transfers.file_source",
    "clients.source.LEAST_PIECE_BYTES": "client.transfers.file_source.MIN_PIECE_BYTES",
    "clients.source.pieces_of": "client.transfers.file_source.read_pieces",
    "clients.source.spooled": "client.transfers.file_source.spool_to_file",
    "clients.sync": "client.transfers.sync",
    "clients.sync.Done": "client.transfers.sync_report.SyncReport",
    "clients.sync.Down": "client.transfers.sync_directions.DownloadSync",
    "clients.sync.SyncResult": "client.transfers.sync_report.SyncReport",
    "clients.sync.Up": "client.transfers.sync_directions.UploadSync",
    "clients.sync.compared": "client.transfers.sync_plan.plan_sync",
    "clients.sync.delete": "client.transfers.sync.run_deletions",
    "clients.sync.doubts": "client.transfers.sync_plan.list_files_to_read",
    "clients.sync.left_out_words": "client.transfers.sync.describe_skipped",
    "clients.sync.list_files_to_read": "client.transfers.sync_plan.list_files_to_read",
    "clients.sync.plan_sync": "client.transfers.sync_plan.plan_sync",
    "clients.sync.would_empty": "client.transfers.sync.would_empty_target",
    "clients.sync_sides": "client.transfers.sync_sides",
    "clients.sync_sides.DriveSide": "client.transfers.sync_drive.DriveSide",
    "clients.sync_sides.LocalSide": "client.transfers.sync_local.LocalSide",
    "clients.sync_sides.RELATIVE_ROOT": "client.transfers.sync_drive.RELATIVE_ROOT",
    "clients.sync_sides.WITHIN": "client.transfers.sync_drive.RELATIVE_ROOT",
    "clients.transfer": "client.transfers.transfer",
    "clients.transfer.PAGE": "client.uploads.PAGE",
    "clients.transfer.standing_upload": "client.transfers.transfer.matching_upload",
    "clients.tree": "client.transfers.folder_upload",
    "clients.tree.standing_file": "client.transfers.folder_upload.existing_file",
    "clients.trusting": "client.trusted_gateways",
    "clients.trusting.connected": "client.trusted_gateways.connect",
    "rpc": "network.rpc",
    "rpc.addresses": "network.rpc.split_addresses",
    "rpc.client_keepalive": "network.rpc.build_client_keepalive",
    "rpc.server_keepalive": "network.rpc.build_server_keepalive",
    "rpc.told_error": "network.rpc.reported_error",
}


def resolve_moved_name(module: str, name: str) -> object:
    """Return the object that used to be at `module`.`name`, and emit a warning with its new path."""
    # The import system probes modules for dunder attributes.
    if name.startswith("__"):
        raise AttributeError(name)
    new_module, _, new_name = MOVED.get(f"{module}.{name}", f"{MOVED[module]}.{name}").rpartition(".")
    try:
        target: object = getattr(importlib.import_module(f"cloudgrpc.{new_module}"), new_name)
    except AttributeError:
        raise AttributeError(f"module 'cloudgrpc.{module}' has no attribute {name!r}") from None
    warnings.warn(
        f"cloudgrpc.{module}.{name} is now cloudgrpc.{new_module}.{new_name}", DeprecationWarning, stacklevel=2
    )
    return target


def _make_alias_module(module: str) -> ModuleType:
    alias = ModuleType(f"cloudgrpc.{module}", f"Moved to cloudgrpc.{MOVED[module]}.")
    vars(alias)["__getattr__"] = partial(resolve_moved_name, module)
    return alias


for _old in MOVED:
    if _old.startswith("clients.") and _old.count(".") == 1:
        # Register the old module in sys.modules, which the import system checks before searching for a file.
        globals()[_old.removeprefix("clients.")] = _make_alias_module(_old)
        sys.modules[f"cloudgrpc.{_old}"] = globals()[_old.removeprefix("clients.")]
