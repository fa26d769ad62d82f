"""Parse .env with python-dotenv's syntax, and report settings it would silently skip or truncate.

Values are never corrected to what the author probably meant, because a running server may depend on how a key is
currently parsed. Other programs may share the file, so their lines aren't validated. Error messages never include a
value.
"""

from __future__ import annotations

import io
import re
import unicodedata
from dataclasses import dataclass
from typing import TYPE_CHECKING

from dotenv.parser import parse_stream

if TYPE_CHECKING:
    from collections.abc import Container, Mapping

    from dotenv.parser import Binding

_VARIABLE = re.compile(r"\$\{(?P<name>[^}:]*)(?::-(?P<default>[^}]*))?\}")
_CONVENTIONAL_NAME = re.compile(r"[A-Z][A-Z0-9_]*")
_QUOTES = ("'", '"')

# People comment out lines using the syntax of other formats. This works because the parser skips those lines.
_COMMENT = re.compile(r"\s*(;|//|(?i:rem)\s)")


@dataclass(frozen=True)
class SettingNames:
    """The variable names that belong to CloudGrpc's settings."""

    # Matches any setting name within a line.
    pattern: re.Pattern[str]
    secrets: Container[str]
    # Free-text settings, which may contain a number such as "#1".
    texts: Container[str]


def parse(text: str, environment: Mapping[str, str], names: SettingNames) -> tuple[dict[str, str], list[str]]:
    """Return the variables defined in `text` and a list of errors, each prefixed with its line number.

    `environment` provides the values for `${NAME}`.
    """
    values: dict[str, str] = {}
    errors = []
    for binding in parse_stream(io.StringIO(text)):
        known = {**environment, **values}
        # In Docker env files, a name without a value passes that variable through from the environment.
        if binding.key and binding.value is None and binding.key in environment:
            continue
        error = _find_skipped_setting_error(binding, names.pattern)
        if not error and binding.key and names.pattern.fullmatch(binding.key):
            error = _find_truncated_value_error(binding, names) or _find_undefined_variable_error(
                binding, known, is_secret=binding.key in names.secrets
            )
        if error:
            errors.append(f"line {_line_number(binding)}: {error}")
        elif binding.key and binding.value is not None:
            values[binding.key] = _expand_variables(binding.value, known)
    return values, errors


def format_assignment(name: str, value: str) -> str:
    """Format an assignment so that both systemd and python-dotenv read back exactly `value`."""
    if value == value.strip() and not re.search(r"""[#'"\\\n]""", value):
        return f"{name}={value}"
    escaped = value.replace("\\", "\\\\").replace('"', '\\"')
    return f'{name}="{escaped}"'


def _line_number(binding: Binding) -> int:
    """Return the binding's first line number, skipping the leading blank lines the parser includes in it."""
    raw_text = binding.original.string
    return binding.original.line + raw_text.removesuffix(raw_text.lstrip()).count("\n")


def _raw_value(binding: Binding) -> str:
    return binding.original.string.partition("=")[2].rstrip()


def _find_skipped_setting_error(binding: Binding, setting_name: re.Pattern[str]) -> str:
    """Return an error message if a setting in the binding's lines would be ignored, otherwise ""."""
    visible = "".join(char for char in binding.original.string if unicodedata.category(char) != "Cf")
    lines = ["" if _COMMENT.match(raw_line) else raw_line for raw_line in visible.strip().split("\n")]
    first, *swallowed = (setting_name.search(re.split("[=#]", raw_line)[0]) for raw_line in lines)
    if any(swallowed):
        return "an unclosed quote on this line hides the settings below it"
    if not first:
        return ""
    if binding.error and _raw_value(binding).lstrip().startswith(_QUOTES):
        return (
            f'{first[0]}: unclosed quote, or text after the closing quote; to include a quote in a value, use \\" or '
            "\\'"
        )
    if binding.value is None or binding.key != first[0].upper():
        return f"use the format {first[0].upper()}=VALUE, with no extra characters before or inside the name"
    return ""


def _find_truncated_value_error(binding: Binding, names: SettingNames) -> str:
    """Return an error message if a comment or escape sequence would swallow part of the value, or ""."""
    raw_value = _raw_value(binding)
    is_secret = binding.key in names.secrets
    if raw_value.lstrip().startswith('"'):
        is_one_line = is_secret or str(binding.key).endswith(("_FILE", "_FOLDER", "_CA"))
        control_chars = "\a\b\f\r\t\v\n" if is_one_line else "\a\b\f\r\t\v"
        if "\\" in raw_value and any(char in control_chars for char in binding.value or ""):
            return (
                f"{binding.key}: a backslash inside double quotes creates a control character; use single quotes "
                "instead"
            )
    elif not raw_value.lstrip().startswith("'"):
        comment = re.search(r"\s#(.?)", raw_value)
        first_char = comment[1].strip() if comment else ""
        # A "#" followed by a digit may be part of the value rather than a comment: a number such as "#1" in free text,
        # or a hex colour if nothing comes before it.
        is_number = first_char.isdigit() and (binding.key in names.texts or not binding.value)
        if is_number or (is_secret and first_char):
            return (
                f"{binding.key}: the value is cut off at #; put the value in quotes, or add a space after # if it "
                "starts a comment"
            )
    return ""


def _find_undefined_variable_error(binding: Binding, known: Container[str], *, is_secret: bool) -> str:
    """Return an error message if an undefined `${...}` would be dropped, unless it looks optional."""
    for match in _VARIABLE.finditer(binding.value or ""):
        if match["name"] in known or match["default"] is not None:
            continue
        is_part_of_secret = is_secret and match[0] != binding.value
        if is_part_of_secret or not _CONVENTIONAL_NAME.fullmatch(match["name"]):
            return (
                f"{binding.key}: ${{…}} refers to an undefined variable and would be dropped; remove that part if the "
                "value has worked so far, or move the setting to config.toml, where it's used exactly as typed"
            )
    return ""


def _expand_variables(value: str, known: Mapping[str, str]) -> str:
    return _VARIABLE.sub(lambda found: known.get(found["name"], found["default"] or ""), value)
