"""Message catalogues, in which each error, warning and event is declared once.

Programs need a stable code and typed values ("facts"), while people need a sentence in their own language. So each
message is a class that declares all three. The sentence is a template that is only rendered when someone reads it.

A catalogue is a subclass of `Entry`. Each subclass of a catalogue that defines a code is an entry:

    class NodeFull(Concern):
        code = "node_full"
        words = "{node_id} is full[: {reason}]"
        node_id: str
        reason: str = ""

mypy type-checks the facts in `NodeFull(node_id="n1")`. Programs use the code and the facts; `words` is only for people.
"""

import json
from enum import Flag, auto
from typing import Any, ClassVar, Literal, Self, dataclass_transform
lazy import re
lazy from collections.abc import Callable, Mapping

from cloudgrpc.base.languages import placeholders
from cloudgrpc.base.languages.placeholders import OPTIONAL_PART, PLACEHOLDER, is_condition
lazy from cloudgrpc.base.deployment import Installation

Gravity = Literal["good", "info", "warning", "critical"]


class Shown(Flag):
    """The interfaces that show an entry in the user's language. Determines whether its text is sent to translators."""

    # Not translated: the shell, logs and other programs get English.
    IN_ENGLISH = 0
    # Shown to customers in the web app or in an email.
    PAGE = auto()
    CONSOLE = auto()
    # Printed by `setup`, `doctor` or another translated command.
    TERMINAL = auto()


@dataclass_transform(kw_only_default=True)
class Entry:
    """A message. A subclass's annotated attributes are its facts, which are JSON values or other entries.

    `words` says what happened, and `hint` says what to do about it. Both are templates:

        {name}               the fact called "name"
        {name:size}          the fact, formatted by the "size" function in `formats`
        [, in {name}]        an optional part, omitted if any of its facts is empty
        [{name:if}text]      text that appears only if the fact isn't empty
        [{name:unless}text]  text that appears only if the fact is empty
        [{name:=read}text]   text that appears only if the fact is "read"
        {cloudgrpc:admin node drain $name}   the command to type on this installation, with the fact quoted
        {remedy:read_log}    this installation's advice from `base/remedies.py`

    Each template is also a translatable message. `Locale.say` renders an entry in the user's language.
    """

    code: ClassVar[str]
    words: ClassVar[str]
    # If the wording depends on a number, `counted_by` is the name of that fact and `words` is the plural form.
    counted_by: ClassVar[str] = ""
    singular_words: ClassVar[str] = ""
    # Optional sentences appended to `words`.
    more: ClassVar[tuple[str, ...]] = ()
    hint: ClassVar[str] = ""
    # What the web app shows customers instead of `words`, in every language: what happened and what to do.
    customer_words: ClassVar[str] = ""
    # Templates that the admin console shows instead of `words`, if `words` lacks advice or has a fact in English.
    console_words: ClassVar[tuple[str, ...]] = ()
    shown_in: ClassVar[Shown] = Shown.IN_ENGLISH
    gravity: ClassVar[Gravity] = "info"
    formats: ClassVar[Mapping[str, Callable[[Any], str]]] = {}
    fact_names: ClassVar[tuple[str, ...]] = ()

    def __init_subclass__(cls) -> None:
        """Collect the subclass's fact names, inherited ones first."""
        inherited = [name for base in cls.__bases__ for name in getattr(base, "fact_names", ())]
        own = [name for name, annotation in cls.__annotations__.items() if "ClassVar" not in str(annotation)]
        cls.fact_names = tuple(dict.fromkeys(inherited + own))
        # A subclass that overrides `words` must not inherit its parent's other wordings.
        if "words" in vars(cls):
            cls.customer_words = vars(cls).get("customer_words", "")
            cls.console_words = vars(cls).get("console_words", ())

    def __init__(self, **facts: object) -> None:
        vars(self).update(facts)

    def __str__(self) -> str:
        is_one = getattr(self, self.counted_by, None) == 1
        template = self.singular_words if is_one else self.words
        return self.fill(template + "".join(self.more))

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.facts})"

    @property
    def facts(self) -> dict[str, Any]:
        return {name: getattr(self, name) for name in self.fact_names if hasattr(self, name)}

    @property
    def advice(self) -> str:
        return self.fill(self.fitting_hint)

    @property
    def fitting_hint(self) -> str:
        """The template for the hint. Subclasses can override this to choose one based on the facts."""
        return self.hint

    def fill(
        self,
        words: str,
        formats: Mapping[str, Callable[[Any], str]] | None = None,
        *,
        installation: Installation | None = None,
    ) -> str:
        """Render a template with this entry's facts. A missing fact appears as its name in upper case.

        In `formats`, the function under the key "" is used for placeholders that don't specify a format.
        """
        formatters = formats or self.formats

        def keep_or_drop(optional_part: re.Match[str]) -> str:
            text = optional_part[1]
            appears = all(
                self._is_condition_met(name, format_name) for name, format_name in placeholders.find_facts(text)
            )
            return text if appears else ""

        def write_fact(placeholder: re.Match[str]) -> str:
            name, format_name = placeholder.groups("")
            if name == placeholders.COMMAND:
                return placeholders.fill_command(format_name, self.facts, installation)
            if is_condition(format_name):
                return ""
            if not hasattr(self, name):
                return name.upper()
            fact = getattr(self, name)
            if format_name in formatters:
                return formatters[format_name](fact)
            return format(fact, format_name)

        # Substitute the facts last, so that brackets and braces in a fact are never treated as template syntax.
        template = OPTIONAL_PART.sub(keep_or_drop, placeholders.include_remedies(words, installation=installation))
        return PLACEHOLDER.sub(write_fact, template)

    def serialize(self) -> dict[str, str]:
        """Return the fields for the `Coded` protobuf message."""
        return {"code": self.code, "facts": json.dumps(self.facts, default=Entry.serialize)}

    @classmethod
    def templates(cls) -> list[str]:
        """Return the translatable templates, excluding hints.

        `words` is left out if it has a plural form, or if `console_words` replaces it and the entry isn't shown in a
        terminal.
        """
        are_words_replaced = cls.console_words and Shown.TERMINAL not in cls.shown_in
        main_templates = [] if cls.counted_by or are_words_replaced else [cls.words]
        return [*main_templates, *cls.console_words, cls.customer_words, *cls.more]

    @classmethod
    def note_for_translators(cls) -> str:
        """Return a note telling translators where the templates appear, if they need that context."""
        return ""

    @classmethod
    def list_hints(cls, places: Shown) -> list[str]:
        """Return the hint templates shown in these interfaces.

        Hints mention commands, so the web app doesn't show them.
        """
        return [cls.hint] if cls.hint and Shown.TERMINAL in places else []

    @classmethod
    def entries(cls) -> dict[str, type[Self]]:
        """Return this catalogue's entries, keyed by code, in declaration order."""
        by_code = {}
        if "code" in vars(cls):
            by_code[cls.code] = cls
        for subclass in cls.__subclasses__():
            by_code.update(subclass.entries())
        return by_code

    def _is_condition_met(self, name: str, format_name: str) -> bool:
        fact = getattr(self, name, None)
        if format_name.startswith("="):
            return fact == format_name.removeprefix("=")
        return not fact if format_name == "unless" else bool(fact)
