"""Ask the operator for the facts that fill the template of the terms, and save them in `[site]`."""

from collections.abc import Callable

from cloudgrpc.setup.settings_file import SettingsFile

# Each key is both a setting of `[site]` and a flag of `setup`.
QUESTIONS = {
    "server_countries": "Countries of your servers, to publish template terms that a lawyer must read (- for none)",
    "seller_name": "Your legal name as the seller",
    "seller_address": "Your postal address",
    "contact_email": "E-mail address for customers",
}


def ask(answer: Callable[[str, str, str], str], settings: SettingsFile) -> None:
    """Ask each question, with the present setting as its default. `answer(flag, question, default)` gives the value."""
    for key, question in QUESTIONS.items():
        earlier = getattr(settings.load([]).site, key)
        value = answer(key, question, earlier)
        if value != earlier:
            settings.put("site", **{key: value})
        # Without countries the drive publishes no terms, so the other facts are not needed.
        if key == "server_countries" and not value:
            return
