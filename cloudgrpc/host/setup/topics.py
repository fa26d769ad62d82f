"""Decide which questions to ask when `setup` is rerun: only the ones needed for the task at hand."""

from __future__ import annotations

from enum import Enum, auto
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import terminal
from cloudgrpc.common.language import tr

if TYPE_CHECKING:
    from collections.abc import Mapping


class SetupTopic(Enum):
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
    SetupTopic.SELLING: ("sells",),
    SetupTopic.ADDRESS: ("domain",),
    SetupTopic.NAME: ("name",),
    SetupTopic.EMAIL: ("email",),
    SetupTopic.REGION: ("country", "currency"),
    SetupTopic.MAIL: MAIL_FLAGS,
    SetupTopic.MAIL_LIMIT: ("mails_per_day",),
    SetupTopic.WEBHOOK: ("webhook_url",),
    SetupTopic.PING: ("ping_url",),
    SetupTopic.CAMPAY: ("campay_user", "campay_password_file", "campay_webhook_key_file"),
    SetupTopic.TERMS: ("server_countries", "seller_name", "seller_address", "contact_email"),
    SetupTopic.DATABASE: ("postgres",),
    SetupTopic.DISKS: ("disks",),
    SetupTopic.EXPORT: ("export_to",),
}
# Flags for tasks that don't need any further answers.
STANDALONE_FLAGS = ("tunnel", "address_for_boxes", "time_zone", "photo_prices", "acme_url", "recover", "set")


def from_flags(flags: Mapping[str, object]) -> set[SetupTopic] | None:
    """Return the topics to ask about, or None if none of the flags specifies a task."""
    passed_flags = {name for name, value in flags.items() if value not in (None, [])}
    topics = {topic for topic, names in FLAGS.items() if passed_flags.intersection(names)}
    return topics if topics or passed_flags.intersection(STANDALONE_FLAGS) else None


def from_menu() -> set[SetupTopic]:
    choices = {
        tr("Check and repair this server, and apply its settings"): set(),
        tr("Add a disk"): {SetupTopic.DISKS},
        tr("Set up a nightly export you can open without CloudGrpc"): {SetupTopic.EXPORT},
        tr("Change the address"): {SetupTopic.ADDRESS},
        tr("Set up email and alerts"): {SetupTopic.EMAIL, SetupTopic.MAIL, SetupTopic.WEBHOOK},
        tr("Change the site name"): {SetupTopic.NAME},
        tr("Sell storage"): {SetupTopic.SELLING},
    }
    index = terminal.choose(tr("What do you want to do?"), list(choices))
    if index is None:
        raise KeyboardInterrupt
    return list(choices.values())[index]
