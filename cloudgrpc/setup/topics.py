"""Decide which questions to ask when `setup` is rerun: only the ones needed for the task at hand."""

from __future__ import annotations

from enum import Enum, auto
from typing import TYPE_CHECKING

from cloudgrpc.terminal import terminal
from cloudgrpc.terminal.language import tr

if TYPE_CHECKING:
    from collections.abc import Mapping


class Topic(Enum):
    SELLING = auto()
    ADDRESS = auto()
    NAME = auto()
    EMAIL = auto()
    REGION = auto()
    MAIL = auto()
    MAIL_LIMIT = auto()
    WEBHOOK = auto()
    PING = auto()
    CAMPAY = auto()
    TERMS = auto()
    DATABASE = auto()
    DISKS = auto()
    EXPORT = auto()


MAIL_FLAGS = ("mail_server", "mail_user", "mail_sender", "mail_password_file")

# The flags that select each topic, so that `setup` asks for missing answers and lets the admin correct a wrong one.
FLAGS = {
    Topic.SELLING: ("sells",),
    Topic.ADDRESS: ("domain",),
    Topic.NAME: ("name",),
    Topic.EMAIL: ("email",),
    Topic.REGION: ("country", "currency"),
    Topic.MAIL: MAIL_FLAGS,
    Topic.MAIL_LIMIT: ("mails_per_day",),
    Topic.WEBHOOK: ("webhook_url",),
    Topic.PING: ("ping_url",),
    Topic.CAMPAY: ("campay_user", "campay_password_file", "campay_webhook_key_file"),
    Topic.TERMS: ("server_countries", "seller_name", "seller_address", "contact_email"),
    Topic.DATABASE: ("postgres",),
    Topic.DISKS: ("disks",),
    Topic.EXPORT: ("export_to",),
}
# Flags for tasks that don't need any further answers.
COMPLETE_FLAGS = ("tunnel", "address_for_boxes", "time_zone", "photo_prices", "acme_url", "recover", "set")


def from_flags(flags: Mapping[str, object]) -> set[Topic] | None:
    """Return the topics to ask about, or None if none of the flags specifies a task."""
    given = {name for name, value in flags.items() if value not in (None, [])}
    topics = {topic for topic, names in FLAGS.items() if given.intersection(names)}
    return topics if topics or given.intersection(COMPLETE_FLAGS) else None


def from_menu() -> set[Topic]:
    choices = {
        tr("Check and repair this server, and apply its settings"): set(),
        tr("Add a disk"): {Topic.DISKS},
        tr("Set up a nightly export you can open without CloudGrpc"): {Topic.EXPORT},
        tr("Change the address"): {Topic.ADDRESS},
        tr("Set up email and alerts"): {Topic.EMAIL, Topic.MAIL, Topic.WEBHOOK},
        tr("Change the site name"): {Topic.NAME},
        tr("Sell storage"): {Topic.SELLING},
    }
    index = terminal.choose(tr("What do you want to do?"), list(choices))
    if index is None:
        raise KeyboardInterrupt
    return list(choices.values())[index]
