"""Scenario test in which a new customer uploads a file in a real browser, with the production defaults."""

import pytest

pytestmark = pytest.mark.story


def test_customer_on_phone_signs_up_uploads_and_undoes_deletion(visit, production, tmp_path):
    letter = tmp_path / "Lettre.txt"
    letter.write_text("Bonjour")
    tab = visit(production, "/", "phone", "fr")
    tab.enrol("aicha@example.org")
    tab.give(letter)
    tab.lists("Lettre.txt")
    tab.menu("Lettre.txt", "Delete")
    tab.lists()
    tab.press("Undo")
    tab.lists("Lettre.txt")

    # Check that the undo toast disappears by itself. `expire_toast` also fails if `HOLD_TOASTS` no longer catches the
    # toast's timer.
    tab.menu("Lettre.txt", "Delete")
    tab.lists()
    tab.expire_toast()
