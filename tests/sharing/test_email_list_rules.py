"""Test extracting email addresses from pasted text."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.accounts.otp import check_email
from cloudgrpc.core.sharing.email_lists import MAX_ADDRESSES, MAX_CHARS, EmailList, parse
from cloudgrpc.errors import InvalidField

pytestmark = pytest.mark.quick

EMAILS = ["a@x.org", "b@y.cm"]


@pytest.mark.parametrize(
    "text",
    [
        "a@x.org,b@y.cm",
        "a@x.org; b@y.cm;",
        "a@x.org b@y.cm",
        "A@X.org\r\n\r\n b@y.cm \na@x.org",
        "Aïcha Ndi <a@x.org>, J.eto <b@y.cm>",
        '"Ndi, Aïcha" <a@x.org>, "Eto; B." <b@y.cm>',
        '"old@z.org" <a@x.org>, b@y.cm <b@y.cm>',
        "Ndi, Aïcha <a@x.org>; 'Eto, B' <b@y.cm>",
        "1\tNdi\tAïcha\ta@x.org\t677 12 34 56\n2\tEto\tB.\tb@y.cm\t12.5",
        '"Ndi, Aïcha","a@x.org"\nEto;B;b@y.cm',
        "12.5,a@x.org\n9.75;b@y.cm",
        '1-Ndi<a@x.org>\n14.5,"b@y.cm"',
        "mailto:a@x.org,b%40y.cm?subject=Hello%20all",
        "a@x.org<mailto:a@x.org>; [b@y.cm](MAILTO:b@y.cm)",
        "- Aïcha: \u202aa@x.org\u202c.\n- B (b@y.cm)",
        "\ufeff'a@x.org'\u00a0|\u00a0«b@y.cm»",
        "[26/12/2026, 09:01] Aïcha: a@x.org👍🏾\n26/12/2026 09:02 - Eto: ✉\ufe0fb@y.cm!",
        "*a@x.org*\n_b@y.cm_",
        "•a@x.org\n-b@y.cm…",
        "a@x.org\uff0cb\uff20y.cm",
        "Aïcha &lt;a@x.org&gt;; 'Eto' <'b@y.cm'>",
        "Ndi\ta@x.org\tb@y.cm\t12,5",
        "<' '> a@x.org\nb@y.cm",
    ],
)
def test_common_address_list_formats_are_parsed(text):
    assert parse(text, "list") == EmailList(EMAILS, [])


def test_separate_accent_is_joined_to_its_letter():
    assert parse("Zoe\u0301;zoe\u0301@x.org", "list").emails == ["zoé@x.org"]


@pytest.mark.parametrize(
    ("text", "unclear"),
    [
        ("a@x.org, carl@gmail, b@y.cm", ["carl@gmail"]),
        ("a@x.org carl.gmail.com b@y.cm", ["carl.gmail.com"]),
        ("a@x.org, Carl Ewane, b@y.cm", ["Carl Ewane"]),
        ("Name\tMail\nAïcha\ta@x.org\nCarl\t\nB\tb@y.cm", ["Carl"]),
        ("a@x.org\nCarl <carl ewane@z.org>\nb@y.cm", ["carl ewane@z.org"]),
        ("a@x.org\nc@z.org/d@z.org\nb@y.cm", ["c@z.org/d@z.org"]),
        ("a@x.org\ncarl. ewane@z.org\nB. b@y.cm", ["carl. ewane@z.org"]),
        ("a@x.org\nCarl→c@z.org\nMail=d@z.org\nb@y.cm", ["Carl→c@z.org", "Mail=d@z.org"]),
        ("1. a@x.org\n2) b@y.cm\n3.carl@z.org\n4-dora@z.org", ["3.carl@z.org", "4-dora@z.org"]),
    ],
)
def test_entries_without_valid_address_are_reported_not_guessed(text, unclear):
    assert parse(text, "list") == EmailList(EMAILS, unclear)


@pytest.mark.parametrize("cell", [f"{name}{gap}abena@z.org" for name in ("marie", "Marie") for gap in " ,;\u00a0"])
@pytest.mark.parametrize(
    "layout",
    [
        "a@x.org\n{}\nb@y.cm",
        "a@x.org\nb@y.cm\n{}",
        "Ndi\ta@x.org\nM. Abena\t{}\t12\nEto\tb@y.cm",
        'Ndi,a@x.org\nAbena,"{}"\nEto,b@y.cm',
    ],
)
def test_address_possibly_split_by_typo_is_reported_as_unclear(layout, cell):
    assert parse(layout.format(cell), "list") == EmailList(EMAILS, [" ".join(cell.split())])


@pytest.mark.parametrize("cell", ["marie abena@z.org", "marie,abena@z.org", "marie;abena@z.org", "marie .abena@z.org"])
@pytest.mark.parametrize("layout", ["{}", "1;Ndi;a@x.org\n2;Abena;{}\n3;Eto;b@y.cm", "{0}\n{0}", "a@x.org, {}"])
def test_second_half_of_split_address_is_never_used(layout, cell):
    parsed = parse(layout.format(cell), "list")
    assert parsed.unclear == [cell]
    assert set(parsed.emails) <= set(EMAILS)


@pytest.mark.parametrize(
    ("text", "unclear"),
    [
        ("jean.de souza@z.org", "jean.de souza@z.org"),
        ("Marie Abena;Marie Abena@z.org", "Marie Abena@z.org"),
        ("ABENA Marie, Marie abena@z.org", "Marie abena@z.org"),
        ('Abena;"marie\nabena@z.org";12', "marie abena@z.org"),
    ],
)
def test_first_half_of_split_address_is_not_mistaken_for_domain_name_or_row(text, unclear):
    assert parse(text, "list") == EmailList([], [unclear])


@pytest.mark.parametrize(
    "text",
    [
        '"Aïcha Ndi\na@x.org",12\nb@y.cm',
        "Aïcha Ndi a@x.org\nPaul Eto b@y.cm",
        "Ndi,a@x.org\nEto,b@y.cm",
        "1;ndi;a@x.org\n2;eto;b@y.cm",
        "a@x.org et b@y.cm",
        '"Ndi\nFouda",Rose,a@x.org\nEto,Paul,b@y.cm',
        "1 a@x.org\nEto - b@y.cm",
    ],
)
def test_name_next_to_address_is_not_reported_as_unclear(text):
    assert parse(text, "list") == EmailList(EMAILS, [])


def test_apostrophe_inside_address_is_kept():
    assert parse("'n'dongo+class@x.org'", "list").emails == ["n'dongo+class@x.org"]
    assert parse("n\u2019dongo@x.org", "list").emails == ["n'dongo@x.org"]


@pytest.mark.parametrize("email", ["_a@x.org", "+237@x.org", "1.a@x.org", "aïcha@x.org", "अनिल@x.org"])
def test_unusual_address_is_kept_unchanged(email):
    assert parse(email, "list") == EmailList([email], [])


def test_address_in_angle_brackets_is_never_unclear():
    assert parse("<-a=b@x.org>", "list") == EmailList(["-a=b@x.org"], [])


@pytest.mark.parametrize(
    "text",
    ["", " ,;\n", " ".join(f"p{n}@x.org" for n in range(MAX_ADDRESSES + 1)), "a" * (MAX_CHARS + 1)],
    ids=["empty", "separators", "many", "long"],
)
def test_empty_or_oversized_list_is_rejected(text):
    with pytest.raises(InvalidField):
        parse(text, "list")


@given(st.text(alphabet="ab.@<>\"' ,;\n\t\0%:()"))
def test_arbitrary_text_yields_only_valid_addresses(text):
    parsed = parse(f"a@x.org\n{text}", "list")
    assert [check_email(email) for email in parsed.emails] == parsed.emails
    assert all(parsed.unclear)
