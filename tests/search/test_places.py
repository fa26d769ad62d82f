"""Test how a real gateway reads and keeps the locations of photos."""

from __future__ import annotations

import io

import pytest
from PIL import Image

from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.file_transfers import new_user
from support.clients.grpc_user import CALL_S
from support.clusters.node_backups import SETTINGS, lose_database, reopen
from support.clusters.search_index import index_everything, list_indexed_names
from support.clusters.settings import IDLE
from support.files.media_files import DOUALA, encode_image, jpeg
from support.metadata import large_folder

SEARCHING = {**IDLE, "search_contents": True}
RIO = (-22.95, -43.21)


@pytest.fixture(scope="module")
def searching_cluster(make_shared_cluster):
    return make_shared_cluster(**SEARCHING)


def find(user, words):
    """Return the names that both Files and Photos find."""
    files = user.cluster.files
    search = pb.PhotoSearch(words=words, in_contents=True)
    in_files = files.SearchFiles(
        pb.SearchFilesRequest(session_token=user.token, words=words, in_contents=True), timeout=CALL_S
    )
    in_photos = files.ListPhotos(pb.ListPhotosRequest(session_token=user.token, search=search), timeout=CALL_S)
    months = files.ListPhotoMonths(pb.ListPhotoMonthsRequest(session_token=user.token, search=search), timeout=CALL_S)
    assert {hit.path for hit in in_files.found if hit.content_match.is_place} == {hit.path for hit in in_photos.found}
    assert sum(month.count for month in months.months) == len(in_photos.found)
    return sorted(hit.file.filename for hit in in_files.found)


def wait_for_previews(cluster):
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM media WHERE state = 'waiting'"), what="the previews")


def delete_chunk(cluster, file_id, position):
    """Delete a chunk from the disks, so that any attempt to read it fails."""
    extents = "SELECT chunk_id FROM extent JOIN entry USING (version_id)"
    ((chunk_id,),) = cluster.rows(f"{extents} WHERE entry_id = '{file_id}' AND position = {position}")
    for node_id in cluster.holders(chunk_id):
        cluster.chunk_files(node_id)[chunk_id].unlink()


def test_existing_photos_are_located_from_their_ends_without_new_previews(searching_cluster):
    cluster = searching_cluster
    user = new_user(cluster)
    photo = jpeg(position=RIO)
    with Image.open(io.BytesIO(photo)) as image:
        tags_last = encode_image(image, "PNG") + bytes(2 * CHUNK_BYTES) + image.info["exif"]
    contents = {"a.jpg": photo + bytes(CHUNK_BYTES), "b.png": tags_last, "c.jpg": jpeg() + bytes(CHUNK_BYTES)}
    file_ids = [user.upload(name, content).file_id for name, content in contents.items()]
    wait_for_previews(cluster)
    index_everything(cluster)
    previews = set(cluster.rows("SELECT chunk_id FROM extent WHERE position < 0"))
    for file_id in file_ids:
        delete_chunk(cluster, file_id, position=1)
    forget_locations = f"UPDATE media SET location = NULL WHERE account_id = '{user.user_id}'"
    large_folder.execute(cluster, [forget_locations, "DELETE FROM search_row"])
    user.mkdir("Other")
    index_everything(cluster)
    assert find(user, "Brésil") == ["a.jpg", "b.png"]
    assert not cluster.rows(f"SELECT 1 FROM media WHERE location IS NULL AND account_id = '{user.user_id}'")
    assert set(cluster.rows("SELECT chunk_id FROM extent WHERE position < 0")) == previews


def test_stored_location_is_unreadable_without_its_own_photos_key(searching_cluster):
    cluster = searching_cluster
    owner, other = new_user(cluster), new_user(cluster)
    owner.upload("a.jpg", jpeg(position=RIO))
    other.upload("b.jpg", jpeg(position=DOUALA))
    wait_for_previews(cluster)
    index_everything(cluster)
    stolen = f"SELECT location FROM media WHERE account_id = '{owner.user_id}'"
    plant = f"UPDATE media SET location = ({stolen}) WHERE account_id = '{other.user_id}'"
    large_folder.execute(cluster, [plant, "DELETE FROM search_row"])
    other.mkdir("Other")
    index_everything(cluster)
    assert find(other, "Brésil") == []
    assert find(other, "Douala") == ["b.jpg"]


def test_location_in_locked_folder_is_only_stored_once_the_photo_leaves(searching_cluster):
    cluster = searching_cluster
    user = new_user(cluster)
    folder = user.mkdir("Locked Folder")
    cluster.change(f"UPDATE entry SET is_hidden = TRUE WHERE entry_id = '{folder}'")
    file_id = user.upload("a.jpg", jpeg(position=DOUALA), folder=folder).file_id
    wait_for_previews(cluster)
    index_everything(cluster)
    assert cluster.rows(f"SELECT location FROM media WHERE account_id = '{user.user_id}'") == [(None,)]
    user.move(file_id, user.mkdir("Open"))
    index_everything(cluster)
    assert find(user, "douala") == ["a.jpg"]


@pytest.mark.slow
@pytest.mark.parametrize("at_rest", [True, False])
def test_location_survives_transfer_erasure_and_restore_without_the_original(make_cluster, tmp_path, at_rest):
    cluster = make_cluster(encryption_at_rest=at_rest, search_contents=True, **SETTINGS)
    owner, editor = new_user(cluster), new_user(cluster)
    folder = owner.mkdir("Trip")
    for seed, name in enumerate(("a.jpg", "b.jpg")):
        owner.upload(name, jpeg(position=RIO, seed=seed), folder=folder)
    wait_for_previews(cluster)
    stored = set(cluster.rows("SELECT location FROM media"))
    assert len(stored) == 2
    owner.share(folder, editor.email, "write")
    editor.answer(owner.email)
    editor.answer_offer(owner.offer_folder(folder, editor.email).offer_id)
    admin(cluster, "user", "remove", owner.email, "--permanent", "--yes")
    admin(cluster, "backup", tmp_path / "drive.backup")
    cluster.stop_gateway()
    lose_database(cluster)
    admin(cluster, "restore", tmp_path / "drive.backup", "--yes")
    reopen(cluster)

    def is_indexed():
        index_everything(cluster)
        return list_indexed_names(cluster, editor.email) == ["a.jpg", "b.jpg"]

    # Existing files are only read once the nodes have reported that their disks are local.
    cluster.wait(is_indexed, what="the nodes' heartbeats")
    assert find(cluster.login(editor.email), "Rio de Janeiro") == ["a.jpg", "b.jpg"]
    # Reading an original again would give its location a new salt.
    assert set(cluster.rows("SELECT location FROM media")) == stored
    cluster.stop_gateway()
    assert not [path for path in cluster.folder.rglob("*") if path.is_file() and b"Janeiro" in path.read_bytes()]


def import_marks(user, *photos):
    request = pb.ImportPhotoMarksRequest(session_token=user.token, photos=photos, import_folder="Photos")
    user.cluster.files.ImportPhotoMarks(request, timeout=CALL_S)
    index_everything(user.cluster)


def test_imported_location_is_only_used_if_file_has_none_and_no_one_else_would_see_it(searching_cluster):
    user = new_user(searching_cluster)
    shared = user.mkdir("Class")
    user.share(shared, "teacher@example.org")
    file_ids = [
        user.upload("plain.jpg", jpeg() + b"1").file_id,
        user.upload("located.jpg", jpeg(position=DOUALA)).file_id,
        user.upload("shared.jpg", jpeg() + b"2", folder=shared).file_id,
    ]
    wait_for_previews(user.cluster)
    index_everything(user.cluster)
    import_marks(user, *(pb.PhotoMarks(file_id=one, latitude=RIO[0], longitude=RIO[1]) for one in file_ids))
    assert (find(user, "Brésil"), find(user, "Douala")) == (["plain.jpg"], ["located.jpg"])


def test_edited_photo_inherits_location_of_its_original(searching_cluster):
    user = new_user(searching_cluster)
    original = user.upload("a.jpg", jpeg(position=DOUALA)).file_id
    edit = user.upload("a-edited.jpg", jpeg()).file_id
    wait_for_previews(user.cluster)
    import_marks(user, pb.PhotoMarks(file_id=original, edit_id=edit))
    assert find(user, "Douala") == ["a-edited.jpg", "a.jpg"]
