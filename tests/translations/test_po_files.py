"""Test that translation files are updated and checked, and that broken translations fall back to English."""

from __future__ import annotations

import shutil
import subprocess
from dataclasses import replace

import pytest

import messages
import page_messages
from cloudgrpc.base.languages.translations import Translations
from messages import ADMINS, CUSTOMERS, MessageOccurrence
from po_files import LanguageCatalogue

pytestmark = pytest.mark.quick

HELLO = MessageOccurrence("Hello {name}", "a.py", CUSTOMERS)
FILES = MessageOccurrence("{n} file", "a.py", CUSTOMERS, plural="{n} files")
RECEIPT = MessageOccurrence("[No. {number}][{number:unless}Test]", "a.py", CUSTOMERS)
POLISH_HELLO = 'msgid "Hello {name}"\nmsgstr "Witaj {name}"\n'
POLISH_FILES = (
    'msgid "{n} file"\nmsgid_plural "{n} files"\nmsgstr[0] "plik"\nmsgstr[1] "{n} pliki"\nmsgstr[2] "{n} plików"\n'
)


@pytest.fixture
def folder(tmp_path):
    """Create the folder for a newly added language."""
    polish = tmp_path / "pl"
    polish.mkdir()
    update(polish)
    return polish


def update(folder, *sources):
    for path, text in LanguageCatalogue(folder, sources).files().items():
        path.write_text(text, encoding="utf-8")


def translate(folder, text):
    with (folder / "customers.po").open("a", encoding="utf-8") as file:
        file.write(f"\n{text}")


def load_translations(folder):
    return Translations(folder.glob("*.po"))


def find_problems(folder, *sources, must_be_complete=True):
    return "\n".join(LanguageCatalogue(folder, sources).find_problems(must_be_complete=must_be_complete))


def test_count_selects_among_three_plural_forms(folder):
    translate(folder, POLISH_FILES)
    forms = [load_translations(folder).plural("{n} file", "{n} files", count) for count in (1, 22, 12)]
    assert forms == ["plik", "{n} pliki", "{n} plików"]
    assert not find_problems(folder, FILES)


@pytest.mark.parametrize(
    ("translation", "fault"),
    [
        ("", "isn't translated"),
        ("Witaj {imie}", "unknown placeholder {imie}"),
        ("Witaj {name:>999}", "unknown placeholder"),
        ("Witaj {name} {name.__class__}", "brace outside"),
        (r"Witaj {name}\nBcc: a@example.org", "control character"),
        ("Witaj {name}\x1b[2J", "control character"),
    ],
)
def test_broken_translation_falls_back_to_english_and_fails_check(folder, translation, fault):
    translate(folder, f'msgid "Hello {{name}}"\nmsgstr "{translation}"\n')
    assert load_translations(folder).text(HELLO.english) == HELLO.english
    assert fault in find_problems(folder, HELLO)


@pytest.mark.parametrize(
    "translation",
    ["[Nr {number}]{number:unless}Próba", "Nr {number}[{number:unless}Próba]", "[Nr {number}][Próba]"],
)
def test_unconditional_optional_part_falls_back_to_english_and_fails_check(folder, translation):
    translate(folder, f'msgid "{RECEIPT.english}"\nmsgstr "{translation}"\n')
    assert not load_translations(folder).forms(RECEIPT.english)
    assert "square brackets" in find_problems(folder, RECEIPT)


def test_po_file_with_bom_and_crlf_is_read(folder):
    translate(folder, POLISH_FILES)
    path = folder / "customers.po"
    path.write_text(path.read_text("utf-8"), encoding="utf-8-sig", newline="\r\n")
    assert load_translations(folder).plural("{n} file", "{n} files", 12) == "{n} plików"


@pytest.mark.skipif(not shutil.which("msgcat"), reason="needs gettext's msgcat")
@pytest.mark.parametrize("wrapping", ["--width=40", "--width=77"])
def test_file_rewrapped_by_gettext_is_not_stale(folder, wrapping):
    long = MessageOccurrence(
        "A sentence that needs several lines. " * 5, "a.py", CUSTOMERS, comment="A long note. " * 9
    )
    sources = [long, FILES, HELLO, MessageOccurrence(HELLO.english, "b.py", CUSTOMERS)]
    translate(folder, POLISH_FILES)
    update(folder, *sources)
    path = folder / "customers.po"
    before = path.read_text("utf-8")
    with_weblate_header = before.replace('"Language: pl', '"X-Generator: Weblate\\n"\n"Language: pl')
    path.write_text(with_weblate_header, encoding="utf-8")
    subprocess.run(["msgcat", wrapping, "--output-file", path, path], check=True)
    assert path.read_text("utf-8") != with_weblate_header
    assert not list(LanguageCatalogue(folder, sources).stale_files())


@pytest.mark.parametrize(
    "sources",
    [
        [],
        [HELLO, FILES],
        [replace(HELLO, path="b.py")],
        [replace(HELLO, comment="New.")],
        [replace(HELLO, plural="Hi")],
    ],
)
def test_file_is_stale_after_the_source_changes(folder, sources):
    update(folder, HELLO)
    assert list(LanguageCatalogue(folder, sources).stale_files()) == [folder / "customers.po"]


def test_missing_placeholder_fails_check(folder):
    translate(folder, 'msgid "Hello {name}"\nmsgstr "Witaj"\n')
    assert "lacks the placeholder {name}" in find_problems(folder, HELLO, must_be_complete=False)


@pytest.mark.parametrize(
    ("forms", "missing"),
    [
        (["plik w {path}", "{count} pliki w {path}", "{count} plików w {path}"], ""),
        (["{count} plik", "{count} pliki w {path}", "{count} plików w {path}"], "{path}"),
        (["{count} plik w {path}", "pliki w {path}", "{count} plików w {path}"], "{count}"),
        (["{count} plik w {path}", "{count} pliki w {path}", "{count} plików[{path:if} tam]"], "{path}"),
    ],
)
def test_each_plural_form_needs_every_placeholder_except_the_singulars_count(folder, forms, missing):
    source = replace(FILES, english="{count} file in {path}", plural="{count} files in {path}", counted_by="count")
    strings = "".join(f'msgstr[{index}] "{form}"\n' for index, form in enumerate(forms))
    translate(folder, f'msgid "{source.english}"\nmsgid_plural "{source.plural}"\n{strings}')
    assert find_problems(folder, source).rpartition("lacks the placeholder ")[2] == missing


def test_missing_link_tag_fails_check(folder):
    translate(folder, 'msgid "<link>Go</link>"\nmsgstr "<link>Dalej"\n')
    assert "other tags" in find_problems(folder, MessageOccurrence("<link>Go</link>", "a.tsx", CUSTOMERS))


def test_fuzzy_message_falls_back_to_english_and_fails_only_complete_language(folder):
    translate(folder, f"#, fuzzy\n{POLISH_HELLO}")
    update(folder, HELLO, FILES)
    assert load_translations(folder).text(HELLO.english) == HELLO.english
    assert "fuzzy" in find_problems(folder, HELLO)
    assert not find_problems(folder, HELLO, FILES, must_be_complete=False)


@pytest.mark.parametrize(
    "content", [b"no catalogue", b"\xff\xfe", b'msgid ""\nmsgstr "Plural-Forms: nplurals=2; plural=many(n);\\n"\n']
)
def test_unreadable_po_file_is_reported_and_other_file_is_still_used(folder, caplog, content):
    translate(folder, POLISH_HELLO)
    (folder / "operators.po").write_bytes(content)
    assert load_translations(folder).text(HELLO.english) == "Witaj {name}"
    assert "operators.po" in caplog.text
    with pytest.raises(ValueError, match=r"operators\.po"):
        update(folder, HELLO)


def test_translation_is_restored_when_its_source_message_returns(folder):
    translate(folder, POLISH_FILES)
    update(folder, FILES)
    before = (folder / "customers.po").read_bytes()
    update(folder)
    assert not load_translations(folder).forms(FILES.english)
    update(folder, FILES)
    assert (folder / "customers.po").read_bytes() == before


def test_message_for_both_audiences_is_only_in_customers_file(folder):
    update(folder, MessageOccurrence(HELLO.english, "0.py", ADMINS), HELLO)
    assert [path.name for path in folder.iterdir() if "Hello" in path.read_text("utf-8")] == ["customers.po"]


def test_extraction_finds_context_plural_and_comment():
    code = '# Translators: A button.\ntr("Open", context="verb")\nlocale.trn("a", "b", 2)\ntr(name)\n'
    extracted = messages.extract_from_python(code, messages.PACKAGE / "host" / "setup" / "a.py")
    assert list(extracted) == [
        MessageOccurrence("Open", "cloudgrpc/host/setup/a.py", ADMINS, context="verb", comment="A button."),
        MessageOccurrence("a", "cloudgrpc/host/setup/a.py", ADMINS, plural="b"),
    ]


def test_po_file_lists_web_app_messages_first_with_translator_notes(folder):
    code = '{/* Translators: Not the month. */}\n<b>{t("May")}</b>'
    update(folder, RECEIPT, *page_messages.extract_from_typescript(code, "cloudgrpc/web/src/a.tsx", CUSTOMERS))
    text = (folder / "customers.po").read_text("utf-8")
    assert text.index("#. Not the month.\n") < text.index("#. {number:unless} is invisible.")
