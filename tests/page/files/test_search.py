"""Searching for words in the web app, across the user's drive and shares, with type and date filters."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import new_user
from support.clients.grpc_user import small_file

pytestmark = pytest.mark.slow

OLD = pb.FileAttributes(modified_ns=1_500_000_000 * 10**9)


@pytest.mark.parametrize(("screen", "language"), [("phone", "fr"), ("desktop", "en")])
def test_search_finds_words_in_drive_and_shares_and_filters_them(visit, user, screen, language):
    colleague = new_user(user.cluster)
    team = colleague.mkdir("Équipe", colleague.mkdir("Licenciements"))
    colleague.upload("Bail Akwa.pdf", b"a", folder=colleague.mkdir("Contrats", team))
    colleague.share(team, user.email, "write")
    user.answer(colleague.email)
    user.upload_small(
        small_file("Contrat de bail.docx", b"b"),
        small_file("Contrat de vente.docx", b"c"),
        small_file("Vieux bail, contrat signé.pdf", b"d", attributes=OLD),
    )
    tab = visit(user, "/", screen, language)

    tab.search("contrat bail")
    tab.lists("Contrat de bail.docx", "Vieux bail, contrat signé.pdf", "Bail Akwa.pdf")
    tab.assert_accessible()
    tab.press("Any type")
    tab.press("PDFs", "menuitem")
    tab.lists("Vieux bail, contrat signé.pdf", "Bail Akwa.pdf")
    year = tab.page.evaluate("new Date().getFullYear()")
    tab.press("Any date")
    tab.press("Before {year}", "menuitem", year=year - 1)
    tab.lists("Vieux bail, contrat signé.pdf")
    tab.page.reload()
    tab.lists("Vieux bail, contrat signé.pdf")

    tab.search("equipe contrats")
    tab.press("Clear filters", "link")
    tab.lists("Contrats", "Bail Akwa.pdf")
    tab.touch(tab.link("Contrats"))
    expect(tab.page).to_have_url(f"/shared/{team}/Contrats")
    tab.lists("Bail Akwa.pdf")
    tab.search("licenciements")
    tab.sees("No results for “{words}”", words="licenciements")


def test_search_shows_first_results_until_user_asks_for_all(visit, user):
    folder = user.mkdir("Receipts")
    for first in range(0, 210, 42):
        user.upload_small(*(small_file(f"{number}.txt", b"", folder=folder) for number in range(first, first + 42)))
    tab = visit(user, "/search?q=receipts")
    grid = tab.page.get_by_role("grid")
    expect(grid).to_have_attribute("aria-rowcount", "201")
    expect(tab.page.locator("[data-id] .file").first).to_have_text("Receipts")
    tab.press("Show all")
    expect(grid).to_have_attribute("aria-rowcount", "212")
