"""Ask the admin for the details that go into the terms of service template, and save them in `[site]`."""

lazy from collections.abc import Callable

from cloudgrpc.common.language import tr
lazy from cloudgrpc.host.setup.settings_file import SettingsFile


def ask(answer: Callable[[str, str, str], str], settings: SettingsFile) -> None:
    """Ask each question, defaulting to the current setting. `answer(flag, question, default)` supplies the value."""
    for key, question in _build_questions().items():
        current = getattr(settings.load([]).site, key)
        value = answer(key, question, current)
        if value != current:
            settings.put("site", **{key: value})
        # No terms are published without the server countries, so the other details aren't needed.
        if key == "server_countries" and not value:
            return


def _build_questions() -> dict[str, str]:
    """Return the questions by key. Each key is both a `[site]` setting and a `setup` flag."""
    return {
        "server_countries": tr(
            "Countries where your servers are located (used to publish terms from a template, which a lawyer must "
            "review; - for none)"
        ),
        "seller_name": tr("Your legal name as the seller"),
        "seller_address": tr("Your postal address"),
        "contact_email": tr("Contact email address for customers"),
    }
