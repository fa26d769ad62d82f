"""Build the emails and SMS messages that deliver notifications to customers. The wording of each kind is in
`notices`.
"""

from collections.abc import Sequence

from cloudgrpc.core.accounts import mail_topics, sms_text
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.accounts.notices import NOTICES, Notice
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.languages import ENGLISH

# The maximum number of notifications listed in an email. The rest are only shown as a count.
MAX_LINES = 50


def write_mail(
    kind: str, notices: Sequence[Notice], locale: Locale, page: str, mail_token: str, *, site: SiteSettings
) -> tuple[str, str]:
    """Return the subject and body of a single email for several notifications of the same kind.

    If the recipient's language is unknown, the email may be in two languages. `page` is the web app's URL, or "".
    `mail_token` goes into the unsubscribe link if the notifications have a topic.
    """
    notice_type = NOTICES[kind]
    subjects = []
    texts = []
    for version in locale.versions(site.country):
        subject = version.tr(notice_type.subject)
        paragraphs = [subject, _listed(notices, version), notice_type.closing_for(site, version)]
        if page:
            paragraphs.append(page + notice_type.page_for(site))
        if page and notice_type.topic:
            link = f"{page}{mail_topics.UNSUBSCRIBE_PATH}#{mail_token}"
            paragraphs.append(version.tr(notice_type.topic.footer, link=link))
        subjects.append(subject)
        texts.append("\n\n".join(paragraph for paragraph in paragraphs if paragraph) + "\n")
    return " / ".join(subjects), "\n\n".join(texts)


def _listed(notices: Sequence[Notice], locale: Locale) -> str:
    """Return an indented line for each of the first `MAX_LINES` notifications, then a count of the rest."""
    lines = [notice.line(locale) for notice in notices[:MAX_LINES]]
    if len(notices) > MAX_LINES:
        lines.append(f"… +{len(notices) - MAX_LINES}")
    return "\n".join(f"  {line}" for line in lines)


def write_sms(notice: Notice, locale: Locale, page: str, site: SiteSettings) -> str:
    """Return the text of a single SMS. A long notification is truncated, but its link never is."""
    if not sms_text.is_writable(locale.tr(notice.subject)):
        locale = Locale(ENGLISH, locale.zone)
    link = f" {page}{notice.page_for(site)}" if page else ""
    return sms_text.fit(f"{locale.tr(notice.subject)}. {notice.line(locale)}", ending=link)
