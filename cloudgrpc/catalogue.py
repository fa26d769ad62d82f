"""Provide message catalogues, in which each error, warning and event is declared once.

Programs need a stable code and typed facts, while people need a sentence, possibly in French. So a message is a class
that declares all three, and its sentence is a template that is filled only when somebody reads it.

A catalogue is a subclass of `Entry`, and each of its own subclasses that has a code is an entry:

    class NodeFull(Concern):
        code = "node_full"
        words = "{node_id} is full[: {reason}]"
        node_id: str
        reason: str = ""

mypy checks the facts of `NodeFull(node_id="n1")`. Programs read the code and the facts, and only people read the words.
"""

import json
import re
from collections.abc import Callable, Mapping
from typing import Any, ClassVar, Literal, Self, dataclass_transform

Gravity = Literal["good", "info", "warning", "critical"]

# A placeholder is `{name}` or `{name:format}`. The two groups are the name and the format.
PLACE = re.compile(r"\{(\w+)(?::([^{}]+))?\}")

# An optional part stands in square brackets, and contains at least one placeholder.
OPTIONAL_PART = re.compile(r"\[([^\[\]]*\{[^\[\]]*)\]")

# A placeholder with one of these formats writes nothing. It only decides whether its optional part appears.
CONDITIONS = {"if", "unless"}


@dataclass_transform(kw_only_default=True)
class Entry:
    """A message. The annotated attributes of a subclass are its facts, which are JSON values or other entries.

    `words` says what happened, and `hint` says what to do. Both are templates:

        {name}               the fact of this name
        {name:size}          the fact, written by the function "size" in `formats`
        [, in {name}]        a part that is left out if one of its facts is empty
        [{name:if}text]      a text that appears only if the fact is not empty
        [{name:unless}text]  a text that appears only if the fact is empty
    """

    code: ClassVar[str]
    words: ClassVar[str]
    hint: ClassVar[str] = ""
    gravity: ClassVar[Gravity] = "info"
    formats: ClassVar[Mapping[str, Callable[[Any], str]]] = {}
    fact_names: ClassVar[tuple[str, ...]] = ()

    def __init_subclass__(cls) -> None:
        """Collect the names of the subclass's facts, the inherited ones first."""
        inherited = [name for base in cls.__bases__ for name in getattr(base, "fact_names", ())]
        own = [name for name, annotation in cls.__annotations__.items() if "ClassVar" not in str(annotation)]
        cls.fact_names = tuple(dict.fromkeys(inherited + own))

    def __init__(self, **facts: object) -> None:
        vars(self).update(facts)

    def __str__(self) -> str:
        return self.fill(self.words)

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.facts})"

    @property
    def facts(self) -> dict[str, Any]:
        return {name: getattr(self, name) for name in self.fact_names if hasattr(self, name)}

    @property
    def advice(self) -> str:
        return self.fill(self.hint)

    def fill(self, words: str, formats: Mapping[str, Callable[[Any], str]] | None = None) -> str:
        """Put the facts into a template. A fact that is not known appears as its name in capital letters."""
        formatters = formats or self.formats

        def keep_or_drop(optional_part: re.Match[str]) -> str:
            text = optional_part[1]
            for name, format_name in PLACE.findall(text):
                is_empty = not getattr(self, name, None)
                must_be_empty = format_name == "unless"
                if is_empty != must_be_empty:
                    return ""
            return text

        def write_fact(placeholder: re.Match[str]) -> str:
            name, format_name = placeholder.groups("")
            if format_name in CONDITIONS:
                return ""
            if not hasattr(self, name):
                return name.upper()
            fact = getattr(self, name)
            if format_name in formatters:
                return formatters[format_name](fact)
            return format(fact, format_name)

        # The facts go in last, so that brackets and braces within a fact are never read as part of the template.
        template = OPTIONAL_PART.sub(keep_or_drop, words)
        return PLACE.sub(write_fact, template)

    def coded(self) -> dict[str, str]:
        """Return the fields of the proto's message `Coded`."""
        return {"code": self.code, "facts": json.dumps(self.facts, default=Entry.coded)}

    @classmethod
    def entries(cls) -> dict[str, type[Self]]:
        """Return the entries of this catalogue by their codes, in the order of their declaration."""
        found = {}
        if "code" in vars(cls):
            found[cls.code] = cls
        for subclass in cls.__subclasses__():
            found.update(subclass.entries())
        return found
