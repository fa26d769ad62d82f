"""Ask the operator for the facts that fill the template of the terms, and save them in `[site]`."""

from collections.abc import Callable

from cloudgrpc.setup.settings_file import SettingsFile
from cloudgrpc.terminal.language import tr


def ask(answer: Callable[[str, str, str], str], settings: SettingsFile) -> None:
    """Ask each question, with the present setting as its default. `answer(flag, question, default)` gives the value."""
    for key, question in _questions().items():
        earlier = getattr(settings.load([]).site, key)
        value = answer(key, question, earlier)
        if value != earlier:
            settings.put("site", **{key: value})
        # Without countries the drive publishes no terms, so the other facts are not needed.
        if key == "server_countries" and not value:
            return


def _questions() -> dict[str, str]:
    """Return the questions by key. Each key is both a setting of `[site]` and a flag of `setup`."""
    return {
        "server_countries": tr(
            "Countries where your servers are located (used to publish terms from a template, which a lawyer must "
            "review; - for none)"
        ),
        "seller_name": tr("Your legal name as the seller"),
        "seller_address": tr("Your postal address"),
        "contact_email": tr("Contact email address for customers"),
    }
