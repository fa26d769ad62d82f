"""On a server that doesn't sell storage, no error, notification, email, SMS or template mentions buying."""

import pytest

from cloudgrpc import errors
from cloudgrpc.admin.dashboard import header
from cloudgrpc.config import Config, Payments
from cloudgrpc.core.accounts import notice_texts, notices, terms
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.monitoring import concerns
from cloudgrpc.network import rpc
from support.shop_words import shop_words

pytestmark = pytest.mark.quick

FAMILY = SiteSettings(sells=False, seller_name="Marie", contact_phone="+237 670 00 00 00", server_countries="Cameroun")
PAGE = "https://drive.example.org"

# Notifications that are only sent to people who have bought storage.
OF_BUYERS = {"receipt", "gift_receipt", "gift_refunded", "ordered", "claim_refused"}


def is_about_a_payment(kind):
    return kind.__module__ == "cloudgrpc.errors.payments"


def as_the_shell_prints(kind, **facts):
    error = kind(**facts)
    if isinstance(error, errors.Limit) and error.is_of_quota:
        error.refer_to_operator(FAMILY.operator_contact)
    arrived = rpc.reported_error(error.code, error.status, str(error), "the gateway", rpc.facts_of(error))
    return f"{arrived}\n{arrived.advice}"


def test_no_error_speaks_of_buying():
    kinds = [kind for kind in errors.CATALOGUE.values() if not is_about_a_payment(kind)]
    texts = [as_the_shell_prints(kind) for kind in kinds]
    texts.append(as_the_shell_prints(errors.QuotaExceeded, owner="ada@example.org"))
    # The word "renews" is fine when it refers to a certificate.
    assert [text for text in texts if shop_words(text.replace("renew its certificate", ""))] == []


def test_an_earlier_buyer_learns_of_the_end_and_is_not_asked_to_renew():
    text = as_the_shell_prints(errors.QuotaExceeded, ended="2026-01-02")
    assert shop_words(text) == ["paid"]
    assert "expired on 2026-01-02" in text
    assert "Renew it" in str(errors.QuotaExceeded(ended="2026-01-02"))


@pytest.mark.parametrize("language", ["en", "fr"])
@pytest.mark.parametrize("code", sorted(notices.NOTICES.keys() - OF_BUYERS))
def test_no_mail_or_sms_speaks_of_buying(code, language):
    kind = notices.NOTICES[code]
    notice = kind(**dict.fromkeys(kind.fact_names, 1))
    if isinstance(notice, notices.Announced):
        notice = kind(text_en="Sunday", text_fr="Dimanche")
    locale = Locale(language)
    subject, mail = notice_texts.write_mail(code, [notice], locale, PAGE, "token", site=FAMILY)
    sms = notice_texts.write_sms(notice, locale, PAGE, FAMILY)
    assert shop_words(f"{subject} {mail} {sms} {notice.listed_line(locale)}") == []
    if kind.is_costly:
        assert "Marie, +237 670 00 00 00" in mail


def test_the_template_of_the_terms_has_no_prices_and_deletes_no_excess():
    config = Config(payments=Payments(remove_excess_days=77, expire_idle_days=99))
    _, english, french, _ = terms.of(FAMILY, config)
    assert shop_words(english + french) == []
    assert "77" not in english + french
    assert english.count(" 99 ") == french.count(" 99 ") == 1


@pytest.mark.parametrize("kind", [concerns.PoolPromised, concerns.MailBudgetEstablished, concerns.ChangesUnsaved])
def test_warnings_that_any_drive_can_get_do_not_speak_of_buying(kind):
    assert shop_words(f"{kind.words} {kind.hint}") == []


def test_the_dashboard_offers_payments_only_on_a_drive_with_sales():
    assert shop_words(header.keys(120, is_paused=False).plain) == ["Payments"]
    assert shop_words(header.keys(120, is_paused=False, has_no_sales=True).plain) == []
