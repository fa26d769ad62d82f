"""Error messages for link visitors."""

import math

from cloudgrpc import errors
from cloudgrpc.base.languages import TranslatableText
lazy from cloudgrpc.core.accounts.locales import Locale

LINK_INACTIVE = TranslatableText(
    "This link is no longer active, or the file was deleted. Ask the person who sent it for a new link."
)
NOT_FOUND = TranslatableText("This file or folder couldn't be found.")
WRONG_PASSWORD = TranslatableText("Incorrect password. Check with the person who sent you the link.")
TOO_MANY_ATTEMPTS = TranslatableText("Too many attempts. Try again in {n} min.")
DOWNLOAD_LIMIT_REACHED = TranslatableText("This link has reached its download limit.")
STORAGE_FULL = TranslatableText(
    "There isn't enough storage left for this file. Contact the person who sent you the link."
)
NEEDS_JAVASCRIPT = TranslatableText(
    "Without JavaScript, this link can only receive 1 GB at a time. Turn on JavaScript or use another browser."
)
TOO_MANY_FILES = TranslatableText(
    "This folder has too many files to download at once. Download its subfolders separately."
)
REJECTED = TranslatableText("The server rejected this request. Check the file name and try again.")
FAILED = TranslatableText("Something went wrong. Try again in a moment.")
LOCATION_NOT_REMOVABLE = TranslatableText("This file can't be downloaded because its location data can't be removed.")
PAUSED = TranslatableText("This link has reached its daily traffic limit. Try again in {hours} h.")
TAKEN_DOWN = TranslatableText("This file was taken down by the site's admin.")
DAMAGED = TranslatableText("This file is damaged. Ask the person who sent you the link to upload it again.")
LOCKED = TranslatableText("This link is password protected")
# Visitors only see these messages, because an error's own message may mention the owner's files or quota.
ERROR_MESSAGES: dict[type[errors.CloudError], str] = {
    errors.LinkEnded: LINK_INACTIVE,
    errors.LinkUsedUp: DOWNLOAD_LIMIT_REACHED,
    errors.LinkPaused: PAUSED,
    errors.ContentTakenDown: TAKEN_DOWN,
    errors.DataLost: DAMAGED,
    errors.LinkLocked: LOCKED,
    errors.LinkPasswordWrong: WRONG_PASSWORD,
    errors.PositionStays: LOCATION_NOT_REMOVABLE,
    errors.LinkFull: STORAGE_FULL,
    errors.FormUploadTooLarge: NEEDS_JAVASCRIPT,
    errors.ServerFull: STORAGE_FULL,
    errors.BodyTooLarge: STORAGE_FULL,
    errors.ArchiveTooLarge: TOO_MANY_FILES,
    errors.TooMany: TOO_MANY_ATTEMPTS,
    errors.Missing: NOT_FOUND,
    errors.BadInput: REJECTED,
    errors.CloudError: FAILED,
}


def describe_error(error: errors.CloudError, locale: Locale) -> str:
    message = next(message for kind, message in ERROR_MESSAGES.items() if isinstance(error, kind))
    seconds = error.facts.get("seconds")
    minutes = math.ceil(seconds / 60) if isinstance(seconds, int) else 1
    return locale.tr(message, n=minutes, hours=math.ceil(minutes / 60))
