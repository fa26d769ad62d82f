"""Act as a backup key directly on the metadata, and inspect the items that are kept."""

from dataclasses import replace

from cloudgrpc.core.accounts.access_keys import AccessKeyOptions, KeyScope
from cloudgrpc.core.accounts.eviction import MAX_KEPT_US
from cloudgrpc.gateway.meta.accounts import access_keys
from cloudgrpc.gateway.meta.files import kept_overwrites, kept_restores, spare_space, tree, versions
from cloudgrpc.gateway.meta.models import new_id
from support.metadata.meta_database import LIMITS


def add_backup_key(database, owner, folder_id=""):
    """Create a backup key, and return the owner as a request made with it would see them."""
    names = database.read(tree.resolve_folder, owner, folder_id).owner_names
    options = AccessKeyOptions(new_id(), names, is_for_backups=True)
    key = database.run(access_keys.create, owner.email, options, new_id(), LIMITS)
    scope = KeyScope(key.key_id, key.name, is_confined=bool(folder_id), is_read_only=False, is_for_backups=True)
    return replace(owner, key=scope, root_id=folder_id or owner.root_id)


def list_kept(database, owner):
    return database.read(kept_restores.list_page, owner, None, 99)[0]


def kept_paths(database, owner):
    return [item.path for item in list_kept(database, owner)]


def version_sizes(database, person, file_id):
    """Return the sizes of a file's versions, oldest first."""
    return [item.size_bytes for item in reversed(database.read(versions.list_page, person, file_id, None, 99)[0])]


def free_spare_space(database):
    """Do what a maintenance run does, one item at a time."""
    for owner_id in database.read(spare_space.find_accounts_with_excess):
        while database.run(spare_space.free, owner_id, 1):
            pass
    database.sweep()
    assert database.read(spare_space.find_accounts_with_excess) == []


def restore_kept_since(database, owner, since):
    deleted, _ = database.run(kept_restores.restore_deleted_since, owner, since, None, 99, LIMITS)
    file_ids = database.read(kept_overwrites.list_file_ids, owner, since)
    return deleted + database.run(kept_overwrites.restore, owner, file_ids, since, MAX_KEPT_US, LIMITS)
