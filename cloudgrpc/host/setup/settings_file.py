"""Edit individual settings in a config.toml file, preserving everything else the admin has written."""

from __future__ import annotations

import json
import re
import tempfile
import tomllib
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

import tomlkit
from tomlkit.exceptions import TOMLKitError

from cloudgrpc import config
from cloudgrpc.base.text import numbers
from cloudgrpc.common.language import tr, translate, trn
from cloudgrpc.config.pasted_values import clean_value
from cloudgrpc.errors import SettingsWrong, UsageWrong
from cloudgrpc.host.setup.service_user import HOME, as_user

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

PATH = HOME / "config.toml"
MAX_LISTED_CHANGES = 5
HEADER = "# Add each setting under its section heading. To list all settings and defaults, run: cloudgrpc config\n"


class SettingsFile:
    """The editable text of a config.toml file.

    If `text` is empty, it starts with just the section headings. `dotenv` is the text of the .env file next to it.
    `path` is where the file belongs, for use in error messages.
    """

    def __init__(self, text: str, dotenv: str = "", path: Path = PATH) -> None:
        self.path = path
        self.text = text or HEADER + "".join(f"\n[{section}]\n" for section in config.sections())
        self.dotenv = dotenv
        self._saved_text = self.text
        self._before = _parse_values(self.text, path)

    def copy_original(self) -> SettingsFile:
        """Return the settings as they were before any change."""
        return SettingsFile(self._saved_text, self.dotenv, self.path)

    def has(self, section: str, key: str) -> bool:
        return (section, key) in _parse_values(self.text)

    def put(self, section: str, **values: object) -> None:
        """Set keys of a section in the text, keeping all comments and other lines. Raises: SettingsWrong."""
        for key, value in values.items():
            before = _parse_values(self.text)
            expected = before | {(section, key): value}
            if expected != before:
                self.text = self._edit(self.text, section, key, expected)

    def _edit(self, text: str, section: str, key: str, expected: dict[config.Key, object]) -> str:
        """Return `text` with the key set to its value in `expected`. Raises: SettingsWrong."""
        for start, end in _find_editable_spans(text, section):
            with suppress(SettingsWrong, TOMLKitError, TypeError):
                edited = text[:start] + _with_value(text[start:end], section, key, expected[section, key]) + text[end:]
                # Only accept an edit if the parser that the services use sees exactly this one change.
                if _parse_values(edited) == expected:
                    return edited
        raise SettingsWrong(
            faults=tr(
                "{path}: [{section}] {key}: can't be changed automatically; edit it in the file",
                path=self.path,
                section=section,
                key=key,
            )
        )

    def put_missing(self, section: str, **values: object) -> None:
        self.put(section, **{key: value for key, value in values.items() if not self.has(section, key)})

    def put_assignments(self, assignments: Iterable[str]) -> None:
        """Apply the --set assignments. Numbers, booleans and lists are JSON. Raises: UsageWrong, SettingsWrong.

        Each assignment has the form SECTION.KEY=VALUE. The type of the setting's default determines whether the value
        is parsed as JSON. An invalid value is stored as a string and reported when the settings are loaded.
        """
        for assignment in assignments:
            if not (parts := re.fullmatch(r"([a-z]+)\.([a-z_]+)=(.*)\s*", assignment)):
                raise UsageWrong(reason=tr("--set must be SECTION.KEY=VALUE, such as drive.new_account_mb=500"))
            section, key, value = parts.groups()
            if not isinstance(getattr(getattr(config.Config(), section, None), key, ""), str):
                with suppress(ValueError):
                    value = json.loads(value, parse_float=numbers.parse_float_or_text)
            self.put(section, **{key: clean_value(section, key, value)})

    def load(self, tolerated: list[str] | None = None) -> config.Config:
        """Return the settings as the services will see them, by loading the unsaved text from a temporary folder.

        If `tolerated` is a list, errors are appended to it instead of being raised. Error messages refer to the real
        folder rather than the temporary one. Raises: SettingsWrong.
        """
        with as_user(), tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            (folder / PATH.name).write_bytes(self.text.encode())
            (folder / ".env").write_text(self.dotenv, encoding="utf-8")
            try:
                return config.load(None, {}, None, folder, tolerated)
            except SettingsWrong as error:
                raise SettingsWrong.with_message(translate(error).replace(name, str(self.path.parent))) from None

    def changes(self) -> list[str]:
        """Return a line for each changed setting, without secrets."""
        hidden = tr("(hidden)")
        return [
            f"[{key[0]}] {key[1]} = "
            f"{hidden if value and key in config.REDACTED_KEYS else json.dumps(value, ensure_ascii=False)}"
            for key, value in _parse_values(self.text).items()
            if self._before.get(key) != value
        ]

    def change_summary(self) -> list[str]:
        """Return the lines for a plan's summary. The replica count is omitted, as it's derived from the disks."""
        changes = [line for line in self.changes() if not line.startswith("[cluster] accepted_copies")]
        if len(changes) > MAX_LISTED_CHANGES:
            return [trn("change {n} setting", "change {n} settings", len(changes))]
        return [tr("set {setting}", setting=line) for line in changes]


def load_installed() -> config.Config:
    """Return the settings of this machine's services."""
    with as_user():
        return config.load(None, {}, None, HOME)


def _parse_values(text: str, path: Path = PATH) -> dict[config.Key, object]:
    try:
        tables = tomllib.loads(text)
    except ValueError as error:
        raise SettingsWrong(faults=f"{path}: {error}") from error
    return {
        (name, key): value for name, table in tables.items() if isinstance(table, dict) for key, value in table.items()
    }


def _find_editable_spans(text: str, section: str) -> Iterator[tuple[int, int]]:
    """Yield the span of the section, and then of the whole text, in case the section is written in an unusual way.

    tomlkit is too slow to parse the whole file for every key, if it started as the sample with all its comments.
    """
    if match := re.search(rf"(?ms)^\[{section}\].*?(?=^\[|\Z)", text):
        yield match.span()
    yield 0, len(text)


def _with_value(text: str, section: str, key: str, value: object) -> str:
    document = tomlkit.parse(text)
    if section not in document:
        document[section] = tomlkit.table()
    document.get(section, {})[key] = _to_toml_item(value)
    return document.as_string()


def _to_toml_item(value: object) -> object:
    """Convert a value for tomlkit. A list of tables, such as the tiers, is written one table per line."""
    if isinstance(value, list):
        array = tomlkit.array()
        array.extend(map(_to_toml_item, value))
        return array.multiline(any(isinstance(element, dict) for element in value))
    if isinstance(value, dict):
        table = tomlkit.inline_table()
        table.update({key: _to_toml_item(element) for key, element in value.items()})
        return table
    return value
