"""Name the topics of mail that a reader can stop, each without the other. Codes, receipts and warnings have no topic.

A subscription is one topic at one mailbox. Its key names both without revealing the address, so it can stand in a link.
"""

from dataclasses import dataclass

from cloudgrpc.core.accounts.mailboxes import mailbox_digest
from cloudgrpc.languages import Message

UNSUBSCRIBE_PATH = "/unsubscribe"


@dataclass(frozen=True)
class MailTopic:
    # The keys of this topic's subscriptions begin with this. The page words its question by it.
    key_prefix: str
    # This is the last paragraph of a mail.
    footer: Message

    def subscription_key(self, email: str) -> str:
        return self.key_prefix + mailbox_digest(email)


# This prefix must stay empty, because the links in mails of release 0.4.0 have none.
SHARES = MailTopic(
    key_prefix="",
    footer=Message("Unsubscribe from emails about shares: {link}"),
)
ANNOUNCEMENTS = MailTopic(
    key_prefix="announcements-",
    footer=Message("Unsubscribe from announcement emails: {link}"),
)
