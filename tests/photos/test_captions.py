"""Test who can see a photo's caption, using a real gateway."""

from __future__ import annotations

import requests

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import new_user
from support.clients.grpc_user import rejected
from support.files.media_files import jpeg, live_video


def call(user, name, **fields):
    return getattr(user.cluster.files, name)(getattr(pb, f"{name}Request")(session_token=user.token, **fields))


def test_members_see_captions_only_while_shared_and_keep_them_on_copies(anna):
    def stored(name, content, **options):
        file_id = anna.upload(name, content, **options).file_id
        # Requesting the thumbnail makes the gateway read the file immediately.
        CookieClient(anna).get(f"/thumbnails/{file_id}")
        return file_id

    ben = new_user(anna.cluster)
    folder_id = anna.mkdir("Photos")
    photo_id = stored("1.jpg", jpeg(), folder=folder_id)
    video_id = stored("1.mov", live_video(), folder=folder_id)
    private_id = stored("2.jpg", jpeg())
    call(anna, "SetCaptions", captions=[pb.PhotoCaption(file_id=one, text="Wedding") for one in (photo_id, private_id)])

    def found(folder_id):
        photos = call(ben, "ListPhotos", folder_id=folder_id, search=pb.PhotoSearch(words="wedding")).found
        return [one.file.file_id for one in photos]

    share = anna.share(photo_id, ben.email)
    details = call(ben, "GetPhotoDetails", file_id=photo_id)
    assert (details.caption.text, list(details.motions)) == ("Wedding", [])
    anna.unshare(share)

    share = anna.share(folder_id, ben.email, "write")
    assert call(ben, "GetPhotoDetails", file_id=photo_id).motions[0].file_id == video_id
    edit_id = stored("1-edited.jpg", jpeg(seed=2), folder=folder_id)
    assert call(ben, "GetPhotoDetails", file_id=edit_id).motions[0].file_id == video_id
    later_id = stored("1-beach.jpg", jpeg("2025:08:01 09:00:00", seed=3), folder=folder_id)
    assert not call(ben, "GetPhotoDetails", file_id=later_id).motions
    assert call(ben, "SetCaptions", captions=[pb.PhotoCaption(file_id=photo_id)]).skipped_ids == [photo_id]
    assert found(folder_id) == [photo_id]
    copy_id = call(ben, "CopyFile", file_id=photo_id).file_id
    anna.unshare(share)
    assert found("") == [copy_id]
    with rejected("NOT_FOUND"):
        call(ben, "GetPhotoDetails", file_id=photo_id)


def test_link_hides_caption_and_people(user):
    file_id = user.upload("a.jpg", jpeg()).file_id
    call(user, "SetCaptions", captions=[pb.PhotoCaption(file_id=file_id, text="Kribi", people=["Mbarga"])])
    for link in (user.link(file_id), user.link_several(album_id=user.album("Trip", file_id).album_id)):
        page = requests.get(link.url, headers={"Accept": "text/html"}).text
        assert [word for word in ("a.jpg", "Kribi", "Mbarga") if word in page] == ["a.jpg"]
