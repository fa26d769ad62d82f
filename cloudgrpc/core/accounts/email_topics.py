"""Define the email topics that users can unsubscribe from individually. Codes, receipts and warnings have no topic.

A subscription is one topic for one mailbox. Its key identifies both without revealing the email address, so it's safe
to put in a link.
"""

from dataclasses import dataclass

from cloudgrpc.base.languages import TranslatableText
from cloudgrpc.core.accounts.mailboxes import hash_mailbox

UNSUBSCRIBE_PATH = "/unsubscribe"


@dataclass(frozen=True)
class EmailTopic:
    # The prefix of this topic's subscription keys. The web app uses it to choose the wording of its confirmation
    # prompt.
    key_prefix: str
    # The last paragraph of each email.
    footer: TranslatableText

    def subscription_key(self, email: str) -> str:
        return self.key_prefix + hash_mailbox(email)


# This prefix must stay empty, because stored choices and the links in sent emails don't have one.
SHARES = EmailTopic(
    key_prefix="",
    footer=TranslatableText("Unsubscribe from emails about shares: {link}"),
)
ANNOUNCEMENTS = EmailTopic(
    key_prefix="announcements-",
    footer=TranslatableText("Unsubscribe from announcement emails: {link}"),
)
