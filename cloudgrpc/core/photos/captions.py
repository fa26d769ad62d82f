"""Define photo captions, and normalise captions imported from other services."""

from __future__ import annotations

from dataclasses import dataclass

from cloudgrpc.base.text.invisible_characters import clean_text, is_displayable, normalise_invisible
from cloudgrpc.core.photos.search import search_key

# Captions don't count towards the quota, so these limits cap how much one photo adds to the database.
MAX_TEXT_BYTES = 2000
MAX_PEOPLE_BYTES = 1000

MAX_PER_CALL = 100


@dataclass(frozen=True)
class Caption:
    """A photo's caption text and the names of the people in it."""

    text: str = ""
    people: tuple[str, ...] = ()

    def clean(self) -> Caption:
        """Truncate the caption and strip control characters, so that an unusual caption can't stop an import."""
        names = "\n".join(" ".join(name.split()) for name in self.people)
        people = filter(None, _clean(names, MAX_PEOPLE_BYTES).splitlines())
        return Caption(_clean(self.text, MAX_TEXT_BYTES), tuple(dict.fromkeys(people)))

    def merge(self, other: Caption) -> Caption:
        """Return a caption that combines the text and people from both captions."""
        people = (*self.people, *other.people)
        if other.text in self.text:
            return Caption(self.text, people)
        if self.text in other.text:
            return Caption(other.text, people)
        return Caption(f"{self.text}\n{other.text}", people)

    def key(self) -> str:
        """Return the searchable text, truncated again because folding makes some characters much longer."""
        return _truncate(search_key(" ".join([*self.people, self.text])), 2 * MAX_TEXT_BYTES)


def _clean(text: str, max_bytes: int) -> str:
    plain = clean_text(_truncate(text, max_bytes)).replace("\t", " ")
    return "".join(char for char in plain if char == "\n" or is_displayable(normalise_invisible(char))).strip()


def _truncate(text: str, max_bytes: int) -> str:
    return text.encode()[:max_bytes].decode(errors="ignore")
