"""Ask for what the template of the terms needs."""

from collections.abc import Callable

from cloudgrpc.setup.settings_file import SettingsFile

QUESTIONS = {
    "server_countries": "Countries of your servers, to publish template terms that a lawyer must read (- for none)",
    "seller_name": "Your legal name as the seller",
    "seller_address": "Your postal address",
    "contact_email": "E-mail address for customers",
}


def ask(answer: Callable[[str, str, str], str], settings: SettingsFile) -> None:
    """`answer(flag, question, default)` gives each value. Without countries, nothing else is asked."""
    for key, question in QUESTIONS.items():
        earlier = getattr(settings.load([]).site, key)
        if (value := answer(key, question, earlier)) != earlier:
            settings.put("site", **{key: value})
        if key == "server_countries" and not value:
            return
