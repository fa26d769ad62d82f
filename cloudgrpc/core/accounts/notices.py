"""Write the mails about sharing. They are in English and French, because the reader's language is not known."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

SHARED, RECEIVED = "shared", "received"
LINES_MOST = 50
# Subject, last words and page of each kind. Nothing that people typed goes into a header.
MAILS = {
    SHARED: (
        "Shared with you / Partagé avec vous",
        "Sign in with this e-mail address to open it.\nConnectez-vous avec cette adresse e-mail pour y accéder.",
        "/shared",
    ),
    RECEIVED: (
        "Files have arrived / Des fichiers sont arrivés",
        (
            "They came through your public links. You can turn these mails off for each link.\n"
            "Ils viennent de vos liens publics. Vous pouvez désactiver ces e-mails pour chaque lien."
        ),
        "/shared?by=me",
    ),
}


def write(kind: str, lines: Sequence[str], page: str) -> tuple[str, str]:
    """Return the subject and the text of a mail. `page`: the address of the drive's page, "" if there is none."""
    subject, advice, path = MAILS[kind]
    shown = ["".join(letter if letter.isprintable() else " " for letter in line) for line in lines[:LINES_MOST]]
    if len(lines) > LINES_MOST:
        shown.append(f"… +{len(lines) - LINES_MOST}")
    listed = "\n".join(f"  {line}" for line in shown)
    return subject, f"{subject}\n\n{listed}\n\n{advice}\n{page and page + path}\n"
