"""On a server that doesn't sell storage, no error, notification, email, SMS or template mentions buying."""

import pytest

from cloudgrpc import errors
from cloudgrpc.client.admin.dashboard import header
from cloudgrpc.common.network import rpc
from cloudgrpc.config import Config, Payments
from cloudgrpc.core.accounts import notification_texts, notifications, terms
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.monitoring import admin_warnings
from support.payments.shop_words import find_shop_words

pytestmark = pytest.mark.quick

FAMILY = SiteSettings(sells=False, seller_name="Marie", contact_phone="+237 670 00 00 00", server_countries="Cameroun")
PAGE = "https://drive.example.org"

# Notifications that are only sent to people who have bought storage.
CUSTOMER_ONLY_CODES = {
    "receipt",
    "gift_receipt",
    "gift_refunded",
    "refunded",
    "paid_storage_reduced",
    "ordered",
    "claim_refused",
    "sms_turned_off",
}


def is_payment_error(kind):
    return kind.__module__ == "cloudgrpc.errors.payments"


def format_like_shell(kind, **facts):
    error = kind(**facts)
    if isinstance(error, errors.Limit) and error.is_of_quota:
        error.suggest_asking_admin(FAMILY.admin_contact)
    arrived = rpc.reported_error(error.code, error.status, str(error), "the gateway", rpc.encode_facts(error))
    return f"{arrived}\n{arrived.advice}"


def test_errors_do_not_mention_buying():
    kinds = [kind for kind in errors.CATALOGUE.values() if not is_payment_error(kind)]
    texts = [format_like_shell(kind) for kind in kinds]
    texts.append(format_like_shell(errors.QuotaExceeded, owner="ada@example.org"))
    # The word "renews" is fine when it refers to a certificate.
    assert [text for text in texts if find_shop_words(text.replace("renew its certificate", ""))] == []


def test_quota_error_mentions_expiry_without_asking_to_renew():
    text = format_like_shell(errors.QuotaExceeded, ended="2026-01-02")
    assert find_shop_words(text) == ["paid"]
    assert "expired on 2026-01-02" in text
    assert "Renew it" in str(errors.QuotaExceeded(ended="2026-01-02"))


@pytest.mark.parametrize("language", ["en", "fr"])
@pytest.mark.parametrize("code", sorted(notifications.NOTIFICATION_TYPES.keys() - CUSTOMER_ONLY_CODES))
def test_emails_and_sms_do_not_mention_buying(code, language):
    kind = notifications.NOTIFICATION_TYPES[code]
    notice = kind(**dict.fromkeys(kind.fact_names, 1))
    if isinstance(notice, notifications.Announcement):
        notice = kind(text_en="Sunday", text_fr="Dimanche")
    locale = Locale(language)
    subject, mail = notification_texts.build_email(code, [notice], locale, PAGE, "token", site=FAMILY)
    sms = notification_texts.build_sms(notice, locale, PAGE, FAMILY)
    assert find_shop_words(f"{subject} {mail} {sms} {notice.format_summary(locale)}") == []
    if kind.is_costly:
        assert "Marie, +237 670 00 00 00" in mail


def test_terms_template_omits_prices_and_excess_deletion():
    config = Config(payments=Payments(remove_excess_days=77, expire_idle_days=99))
    _, english, french, _ = terms.get_current(FAMILY, config)
    assert find_shop_words(english + french) == []
    assert "77" not in english + french
    assert english.count(" 99 ") == french.count(" 99 ") == 1


@pytest.mark.parametrize(
    "kind", [admin_warnings.PoolOvercommitted, admin_warnings.EmailBudgetEstablishedOnly, admin_warnings.ChangesUnsaved]
)
def test_general_admin_warnings_do_not_mention_buying(kind):
    assert find_shop_words(f"{kind.words} {kind.hint}") == []


def test_dashboard_offers_payments_only_on_server_with_sales():
    assert find_shop_words(header.format_footer(120, is_paused=False).plain) == ["Payments"]
    assert find_shop_words(header.format_footer(120, is_paused=False, has_no_sales=True).plain) == []
