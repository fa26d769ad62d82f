"""How a query matches names and contents, how documents are ranked, and what their snippets show."""

from __future__ import annotations

from itertools import permutations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.base.text.collation import fold, sort_key
from cloudgrpc.core.files.search_words import SearchWords
from cloudgrpc.core.search import snippets
from cloudgrpc.core.search.content_words import ContentWords
from cloudgrpc.core.search.word_lists import build_word_list, pack_text, unpack_text

pytestmark = pytest.mark.quick


def matches_name(query: str, name: str) -> bool:
    words = SearchWords(query, "words")
    if words.find_missing(words.all, name):
        return False
    # The database only returns the names whose sort keys have these parts.
    for spellings in words.list_key_parts(words.all):
        assert any(all(part in sort_key(name) for part in parts) for parts in spellings)
    return True


def find(query: str, text: str, *, has_pages: bool = False) -> snippets.ContentMatch | None:
    words = ContentWords(SearchWords(query, "words").terms)
    score = words.score(words.all, build_word_list(text))
    return snippets.find_match(unpack_text(pack_text(text, has_pages)), words, words.all, score) if score else None


def show(query: str, text: str) -> str:
    match = find(query, text)
    assert match
    return "".join(f"[{part.text}]" if part.is_match else part.text for part in match.snippet)


@pytest.mark.parametrize(
    ("query", "text", "is_found"),
    [
        ("ETE recu", "Reçu de l’été", True),
        ("œuvre", "OEUVRE", True),
        ("fact", "Facture 12", True),
        ("factures", "Facture 12", True),
        ("facture", "Les factures", True),
        ("journaux", "Journal", True),
        ("journal", "journaux", True),
        ("travaux", "travail", True),
        ("baux", "Bail 2024", True),
        ("bail", "Baux", True),
        ("bureaux", "bureau", True),
        ("taxes", "tax_2024", True),
        ("cities", "City", True),
        ("policy", "policies", True),
        ("mars", "Maria", False),
        ("notes", "not", False),
        ("bail", "bal", False),
        ("le bail Mbarga", "Bail Mbarga", True),
        ("the lease", "Lease", True),
        ("thé vert", "Feu vert", False),
        ("Devoir A", "Devoir B", False),
        ("Devoir A", "Devoir A", True),
        ("devoir à rendre", "Devoir rendre", True),
        ("les", "Bail", False),
        ("les", "Les baux", True),
        ("l'eau", "Facture eau", True),
        ("facture d’eau", "Eau facture", True),
        ("eau", "Prix de l'eau", True),
        ("John's", "John", True),
        ('"tax return"', "Tax return 2024", True),
        ("“tax return”", "tax_return", True),
        ("«\u00a0avis d’impôt\u00a0» 2024", "2024 Avis d'impot", True),
        ('"tax return"', "tax-returns", True),
        ('"tax return"', "Return tax", False),
        ('"tax return"', "tax annual return", False),
        ('"le bail"', "Un bail, le voici", False),
        ('"tax ret', "Return tax", True),
        ("jean-pierre", "Jean-Pierre", True),
        ("jean-pierre", "Pierre et Jean", False),
        ("bail vente", "Bail", False),
        ("東京", "来週東京へ", True),
        ("東京", "京と東", False),
        ("ДОГОВОР", "договора", True),
    ],
)
def test_query_rules_apply_to_names_and_contents(query: str, text: str, is_found: bool) -> None:
    assert matches_name(query, text) == is_found
    assert (find(query, text) is not None) == is_found


@pytest.mark.parametrize(("query", "text"), [("trat", "contrat"), ('"bail"', "bailleur"), ("c++", "code c0")])
def test_contents_do_not_match_other_parts_of_words(query: str, text: str) -> None:
    assert find(query, text) is None


@pytest.mark.parametrize("amount", ["1 245 000", "1\u202f245\u202f000", "1,245,000", "1.245.000", "1245000"])
def test_amount_is_found_without_its_thousands_separators(amount: str) -> None:
    assert show("1245000", f"Net : {amount} FCFA") == f"Net : [{' '.join(amount.split())}] FCFA"
    assert find("1245000", "1, 245 et 000") is None


@pytest.mark.parametrize(
    "spellings",
    [
        ("150 000", "150000", "150,000", "150.000", "150\u202f000", "150 000F", "150 000,00"),
        ("12 500 000", "12500000", "12,500,000", "12.500.000"),
        ("677123456", "677 12 34 56", "6 77 12 34 56", "677-12-34-56", "677 123 456", "+237677123456"),
        ("699887766", "(+237) 699 88 77 66", "00237699887766", "237699887766", "+237 6 99 88 77 66"),
        ("06 12 34 56 78", "0612345678", "+33 6 12 34 56 78", "06.12.34.56.78"),
        ("0712 345 678", "+254712345678", "0712345678"),
        ("1 250,50", "1,250.50", "1250.5", "1.250,5"),
        ("15/03/2025", "2025-03-15", "15.3.25", "15 mars 2025", "March 15th, 2025", "03/15/2025"),
        ("31/12/2026", "31 déc. 2026", "Dec. 31, 2026", "31-Dec-26"),
        ("1250000", "1 250 000 FCFA", "1 250 000 F CFA", "1250000frs", "1,250,000 XAF"),
        ("1er août 2025", "01/08/2025"),
        ("FAC-00153", "FAC-153", "fac00153", "FAC_0153"),
        ("FA-2017-0010", "FA20170010", "FA 2017 0010", "FA/2017/0010", "fa2017.0010"),
        ("FR76 3000 6000 0112 3456 7890 189", "FR7630006000011234567890189", "FR76 30006 00001 12345678901 89"),
        ("GB29 NWBK 6016 1331 9268 19", "GB29NWBK60161331926819"),
        ("732 829 320 00074", "73282932000074", "732829320 00074"),
        ("RC/DLA/2019/B/1234", "RCDLA2019B1234", "RC DLA 2019 B 1234"),
        ("M 0123 4567 8901 X", "M012345678901X"),
        ("978-0-306-40615-7", "9780306406157"),
        ("00123 45678 90123456789 01", "00123456789012345678901"),
        ("N'Diaye", "ndiaye", "N’DIAYE"),
        ("Eto'o", "etoo"),
        ("C.N.P.S.", "cnps"),
    ],
    ids=lambda spellings: spellings[0],
)
def test_each_spelling_finds_the_others_in_names_and_contents(spellings: tuple[str, ...]) -> None:
    for query, written in permutations(spellings, 2):
        assert matches_name(query, f"Note {written}.pdf"), (query, written)
        assert "[" in show(query, f"Note : {written} fin"), (query, written)


@pytest.mark.parametrize(
    ("query", "text", "is_found"),
    [
        ("153", "FAC-00153", True),
        ("n°153", "FAC-00153", True),
        ("N° 153", "FAC-00153", True),
        ("3 août 2014", "August 3 , 2014", True),
        ("150 000 FCFA", "250 000 FCFA", False),
        ("153", "FAC-20153", False),
        ("485000", "12 485 000 970 000", True),
        ("970 000", "12 485 000 970 000", True),
        ("485000", "485 sacs à 12 000", False),
        ("150 000", "150 sacs à 2 000", False),
        ("150 000", "1500000 2150000", False),
        ("15000000", "115000000", False),
        ("2025 2026", "En 2026, comme en 2025", True),
        ("2025 150 000", "150000 en 2025", True),
        ("677123456", "677 12 56 34", False),
        ("12,5", "125 et 12,55", False),
        ("03/04/2025", "04/03/2025", False),
        ("15/03/2025", "15/04/2025 03", False),
        ("31/31/2025", "31/31/2025", True),
        ("bail 732 829 320 00074", "Bail, SIRET 73282932000074", True),
        ("bail 732 829 320 00074", "Facture, SIRET 73282932000074", False),
        ('"732 829 320 00074"', "SIRET 73282932000074", True),
        ('"FA20170010"', "Facture FA-2017-0010", True),
        ('"FA 2017 0010"', "FA, 0010 du 2017", False),
        ("FA20170010", "FA-2017-00101", False),
        ("FA20170010", "FB-2017-0010 FA", False),
        ("FA 2017 0010", "FB20170010", False),
        ("732 829 320 00074", "173282932000074", False),
        ("1 250 000,50", "125 000 050", False),
        ("cnps", "c'est p. 3, n'est-ce s", False),
    ],
)
def test_number_matches_only_the_same_number(query: str, text: str, is_found: bool) -> None:
    assert (find(query, text) is not None) == is_found


@pytest.mark.lengthy
@given(st.from_regex(r"[+(]?[0-9]{1,4}([ ,./-][0-9]{1,4}){0,5}", fullmatch=True))
def test_any_number_is_found_as_it_was_written(number: str) -> None:
    assert matches_name(number, number)
    assert find(number, f"ref {number} fin")


def test_query_of_only_quotation_marks_does_not_match_everything() -> None:
    assert matches_name('"', "Le «Grand» livre")
    assert not matches_name('"', "Bail")


@pytest.mark.lengthy
@given(st.text("abdelsuxé'’-.0 ", min_size=1, max_size=20), st.data())
def test_any_parts_of_a_name_find_it(name: str, data: st.DataObject) -> None:
    slices = data.draw(st.lists(st.slices(len(name)), max_size=3))
    assert matches_name(" ".join(name[part.start : part.stop] for part in slices), name)


def test_ranking_prefers_frequent_words_whole_words_and_short_documents() -> None:
    filler = " ".join(f"w{number}" for number in range(2000))
    matches = [find("bail", text) for text in ("bail " * 20, "bail bail", "bail", f"bail {filler}", "bailleur")]
    scores = [match.score for match in matches if match]
    assert scores == sorted(set(scores), reverse=True)
    assert len(scores) == len(matches)


@pytest.mark.parametrize(
    ("query", "text", "snippet"),
    [
        ("loyers", "  Le loyer\n\nest dû. ", "Le [loyer] est dû."),
        ("fact ete", "Cœur ﬁn… Été : factures", "Cœur ﬁn… [Été] : [factures]"),
        ("ete", "e\u0301te\u0301 mon\u00adtant", "[été] mon\u00adtant"),
        ('"tax return"', "A tax. The tax\nreturn", "A tax. The [tax return]"),
        ("bail", "<b>bail</b>\x1b[2J\u202e\0!", "<b>[bail]</b> [2J !"),
    ],
)
def test_snippet_marks_matches_in_the_original_text(query: str, text: str, snippet: str) -> None:
    assert show(query, text) == snippet


def test_snippet_shows_where_the_words_are_together() -> None:
    snippet = show("bail mbarga", f"bail {'cœur ' * 200}le bail de Mbarga {'suite ' * 200}")
    assert snippet.startswith("…cœur ")
    assert "le [bail] de [Mbarga]" in snippet
    assert snippet.endswith(" suite…")
    assert len(snippet) < snippets.SNIPPET_LETTERS + 10


def test_match_has_page_number_only_in_paged_documents() -> None:
    matches = [find("bail", "cœur\f\fbail\ffin", has_pages=has_pages) for has_pages in (True, False)]
    assert [match and match.page for match in matches] == [3, 0]


def test_long_words_and_runs_of_accents_are_cut() -> None:
    assert find("x" * 100, "x" * 20_000)
    assert len(unpack_text(pack_text("e" + "\u0301\u0323" * 100_000, has_pages=False)).text) < 1000


@pytest.mark.lengthy
@given(st.lists(st.text("abéœßΣ1ﬁ", min_size=1, max_size=5), min_size=1, max_size=80), st.data())
def test_any_word_of_a_document_is_found_and_marked(words: list[str], data: st.DataObject) -> None:
    word = data.draw(st.sampled_from(words))
    match = find(f'"{word}"', " ".join(words))
    assert match
    assert any(part.is_match and part.text in words and fold(part.text)[0] == fold(word)[0] for part in match.snippet)
