"""Errors for public links and albums."""

from cloudgrpc.base.catalogue import Shown
from cloudgrpc.errors.base import BadInput, Limit, Missing, NotAllowed, TooMany


class LinkTooLong(BadInput):
    code = "link_too_long"
    words = "Links on this server must expire within {days} days."
    hint = "Choose an earlier expiry date."
    customer_words = "Links on this server must expire within {days} days. Choose an earlier expiry date."
    days: int


class AlbumsReadOnly(NotAllowed):
    code = "albums_read_only"
    words = "Albums are view-only in this app."
    hint = "To edit albums, use the web app."
    customer_words = "Albums are view-only in this app. To edit them, use the web app."


class AlbumUnknown(Missing):
    code = "album_unknown"
    words = "This album doesn't exist."
    hint = "View your albums in the web app, or call ListAlbums."
    customer_words = "This album no longer exists."


class LinkUnknown(Missing):
    code = "link_unknown"
    words = "This link doesn't exist."
    hint = "To list your links, run: cloudgrpc shell links"
    customer_words = "This link no longer exists."


class LinkEnded(Missing):
    code = "link_ended"
    words = "This link no longer works."
    hint = "Ask the sender for a new one."
    customer_words = "This link no longer works. Ask the sender for a new one."


class RemovedFromFolder(LinkEnded):
    code = "removed_from_folder"
    words = "You can't join this folder with this link."
    hint = "Ask the folder's owner to invite you again."
    customer_words = "You can't join this folder with this link. Ask its owner to invite you again."


class LinkUsedUp(Missing):
    code = "link_used_up"
    words = "This link has reached its download limit of {most}."
    hint = "Ask the person who sent you the link to allow more downloads."
    shown_in = Shown.IN_ENGLISH
    most: int


class LinkFull(Limit):
    code = "link_full"
    words = "There isn't enough storage left for this file."
    hint = "Ask the link's owner to increase its limit or free up some storage."
    shown_in = Shown.IN_ENGLISH


class FormUploadTooLarge(Limit):
    code = "form_upload_too_large"
    words = "Without JavaScript, this link can only receive 1 GB at a time."
    hint = "Turn on JavaScript or use another browser."
    shown_in = Shown.IN_ENGLISH


class TooManyAlbums(Limit):
    code = "too_many_albums"
    words = "You've reached the combined limit of {most} albums and multi-file links."
    hint = "Delete some albums or disable some links."
    customer_words = (
        "You've reached the combined limit of {most} albums and multi-file links. Delete some albums or disable "
        "some links."
    )
    most: int


class AlbumFull(Limit):
    code = "album_full"
    words = "You can have up to {most} files and folders in one album, and up to {in_all} across all your albums."
    hint = "Add folders instead of individual files, or delete an album."
    customer_words = (
        "You can have up to {most} files and folders in one album, and up to {in_all} across all your albums. Add "
        "folders instead of individual files, or delete an album."
    )
    most: int
    in_all: int


class TooManyLinks(Limit):
    code = "too_many_links"
    words = "You've reached the limit of {most} public links."
    hint = "To disable a link, run: cloudgrpc shell links end LINK"
    customer_words = "You've reached the limit of {most} public links. Disable those that you no longer need."
    most: int


class LinkPaused(TooMany):
    code = "link_paused"
    words = "The owner has reached the daily download limit for their links and invitations. Try again in {seconds} s."
    customer_words = (
        "The owner has reached the daily download limit for their links and invitations. Try again in "
        "{seconds:duration}."
    )


class LinksOff(NotAllowed):
    code = "links_off"
    words = "Public links are turned off on this server."
    hint = "To share with a specific person instead, run: cloudgrpc shell share WHO PATH"
    customer_words = "Public links are turned off on this server. You can still share with specific people."


class LinksSuspended(NotAllowed):
    code = "links_suspended"
    words = "An admin has suspended this account's links."
    hint = "Contact the admin."
    customer_words = "An admin has suspended this account's links. Contact the admin for help."


class InvitationStopped(NotAllowed):
    code = "invitation_stopped"
    words = (
        "You can't download files from this folder because an admin has disabled the invitation link you used to join "
        "it."
    )
    hint = "Contact the folder's owner or the admin."
    customer_words = (
        "You can't download files from this folder because an admin has disabled the invitation link you used to "
        "join it. Contact the folder's owner or the admin."
    )


class ContentTakenDown(NotAllowed):
    code = "content_taken_down"
    words = "An admin has taken down {name}, so its content can't be shared by link."
    hint = "Leave out that file, or contact the admin."
    customer_words = (
        "An admin has taken down {name}, so its content can't be shared by link. Leave out that file, or contact "
        "the admin."
    )
    name: str


class LinkLocked(NotAllowed):
    code = "link_locked"
    words = "This link is password-protected."
    hint = "Ask the person who sent you the link for the password."
    shown_in = Shown.IN_ENGLISH


class LinkPasswordWrong(NotAllowed):
    code = "link_password_wrong"
    words = "Incorrect password for this link."
    hint = "Ask the person who sent you the link for the password."
    shown_in = Shown.IN_ENGLISH


class PositionStays(NotAllowed):
    code = "position_stays"
    words = "This link shares photos and videos without their location, but the location can't be removed from {name}."
    hint = "Ask the person who shared the link to send you this file."
    customer_words = (
        "This link shares photos and videos without their location, but the location can't be removed from {name}. "
        "Ask the person who shared the link to send you this file."
    )
    name: str
