"""Error messages for link visitors."""

import math

from cloudgrpc import errors
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.languages import Message

ENDED = Message("This link is no longer active, or the file was deleted. Ask the person who sent it for a new link.")
GONE = Message("This file or folder couldn't be found.")
WRONG = Message("Incorrect password. Check with the person who sent you the link.")
WAIT = Message("Too many attempts. Try again in {n} min.")
USED_UP = Message("This link has reached its download limit.")
FULL = Message("There isn't enough storage left for this file. Contact the person who sent you the link.")
TOO_MANY_FILES = Message("This folder has too many files to download at once. Download its subfolders separately.")
REFUSED = Message("The server rejected this request. Check the file name and try again.")
FAILED = Message("Something went wrong. Try again in a moment.")
POSITION = Message("This file can't be downloaded because its location data can't be removed.")
PAUSED = Message("This link has reached its daily traffic limit. Try again in {hours} h.")
TAKEN_DOWN = Message("This file was taken down by the site's admin.")
LOCKED = Message("This link is password protected")
# Visitors only see these messages, because an error's own message may mention the owner's files or quota.
ERRORS: dict[type[errors.CloudError], str] = {
    errors.LinkEnded: ENDED,
    errors.LinkUsedUp: USED_UP,
    errors.LinkPaused: PAUSED,
    errors.ContentTakenDown: TAKEN_DOWN,
    errors.LinkLocked: LOCKED,
    errors.LinkPasswordWrong: WRONG,
    errors.PositionStays: POSITION,
    errors.LinkFull: FULL,
    errors.BodyTooLarge: FULL,
    errors.ArchiveTooLarge: TOO_MANY_FILES,
    errors.TooMany: WAIT,
    errors.Missing: GONE,
    errors.BadInput: REFUSED,
    errors.CloudError: FAILED,
}


def of_error(error: errors.CloudError, locale: Locale) -> str:
    sentence = next(sentence for kind, sentence in ERRORS.items() if isinstance(error, kind))
    seconds = error.facts.get("seconds")
    minutes = math.ceil(seconds / 60) if isinstance(seconds, int) else 1
    return locale.tr(sentence, n=minutes, hours=math.ceil(minutes / 60))
