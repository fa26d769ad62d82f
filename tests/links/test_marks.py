"""Test what lists tell owners and members about how an item is shared."""

from __future__ import annotations

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import new_user

pytestmark = pytest.mark.slow


def test_marks_tell_members_only_what_is_public(user):
    editor, files = new_user(user.cluster), user.cluster.files
    office = user.mkdir("Office")
    ids = {name: user.mkdir(name, office) for name in ("inbox", "team", "private")}
    ids |= {name: user.upload(name, b"x", folder=office).file_id for name in ("quote", "selected")}
    user.share(office, editor.email, "write")
    user.link(ids["inbox"], access="drop")
    user.link(ids["team"], access="join_read")
    user.link_several(ids["selected"])
    link = user.link(ids["quote"])

    def list_marks(person):
        page = files.ListFiles(pb.ListFilesRequest(session_token=person.token, folder_id=office))
        entries = {file.filename: file for file in page.files} | {item.folder_name: item for item in page.folders}
        return {name: list(entry.marks) for name, entry in entries.items() if entry.marks}

    def is_share_public():
        return files.GetSharedFiles(pb.GetSharedFilesRequest(session_token=editor.token)).shared_files[0].is_public

    public = {"quote": ["public"], "selected": ["public"]}
    assert list_marks(editor) == public
    assert list_marks(user) == {**public, "inbox": ["file_request"], "team": ["members"]}
    user.end_link(link.link_id)
    assert list(list_marks(editor)) == ["selected"]

    answer = pb.AnswerSharesRequest(session_token=editor.token, owner_email=user.email, answer="accept")
    user.cluster.sharing.AnswerShares(answer)
    assert not is_share_public()
    user.link(office)
    assert is_share_public()

    for person, name in ((editor, "quote"), (user, "selected")):
        files.DeleteFile(pb.DeleteFileRequest(session_token=person.token, file_id=ids[name]))
    trash = user.cluster.history.ListTrash(pb.ListTrashRequest(session_token=user.token)).entries
    assert {entry.name: entry.deleted_by_email for entry in trash} == {"quote": editor.email, "selected": ""}
