"""Write the mails about sharing and accounts, in English and French, because the reader's language is not known."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

SHARED, RECEIVED = "shared", "received"
INVITED, CREATED, MOVED, REMOVED = "invited", "created", "moved", "removed"
MASS_DELETION = "mass_deletion"
RECEIPT, PLAN_ENDING, PLAN_ENDED, OVER_QUOTA, IDLE = "receipt", "plan_ending", "plan_ended", "over_quota", "idle"
OF_THE_SHOP = (RECEIPT, PLAN_ENDING, PLAN_ENDED, OVER_QUOTA, IDLE)
MAX_LINES = 50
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
    MASS_DELETION: (
        "A device deleted many files / Un appareil a supprimé beaucoup de fichiers",
        (
            "They are in your trash. If you did not want this, open the page and press “Bring them back”.\n"
            "Ils sont dans votre corbeille. Si ce n'était pas voulu, ouvrez la page et appuyez sur « Les récupérer »."
        ),
        "/",
    ),
    RECEIPT: ("Your receipt / Votre reçu", "Thank you.\nMerci.", "/storage"),
    PLAN_ENDING: (
        "Your storage ends soon / Votre espace expire bientôt",
        "Renew it now, and the time is added to the end.\nRenouvelez-le maintenant : la durée s'ajoute à la fin.",
        "/buy?renew=1",
    ),
    PLAN_ENDED: (
        "Your storage has run out / Votre espace a expiré",
        (
            "Your files are still there. If they no longer fit, you can read and delete them, but not add any.\n"
            "Vos fichiers sont toujours là. S'ils dépassent votre espace, vous pouvez les lire et les supprimer,"
            " mais pas en ajouter."
        ),
        "/buy?renew=1",
    ),
    OVER_QUOTA: (
        "Files will be deleted / Des fichiers seront supprimés",
        (
            "You keep this much more than your storage holds. From that day, the excess is deleted for good: the"
            " trash first, then your newest files. Buy storage, or download and delete files.\n"
            "Vous dépassez votre espace de cette quantité. À partir de ce jour, l'excédent sera supprimé"
            " définitivement : la corbeille, puis vos fichiers les plus récents. Achetez de l'espace, ou téléchargez"
            " et supprimez des fichiers."
        ),
        "/storage",
    ),
    IDLE: (
        "Your empty account will be closed / Votre compte vide sera fermé",
        "Sign in before that day to keep it.\nConnectez-vous avant ce jour pour le garder.",
        "/",
    ),
    INVITED: (
        "Your invitation / Votre invitation",
        (
            "You are invited to keep your files on this drive. Create your account with this e-mail address.\n"
            "Nous vous invitons à garder vos fichiers sur cet espace. Créez votre compte avec cette adresse e-mail."
        ),
        "/",
    ),
    CREATED: (
        "Your account is ready / Votre compte est prêt",
        "Sign in with this e-mail address.\nConnectez-vous avec cette adresse e-mail.",
        "/",
    ),
    MOVED: (
        "Your account has a new address / Votre compte a une nouvelle adresse",
        (
            "Sign in with the new address. If you did not ask for this, tell the operator at once.\n"
            "Connectez-vous avec la nouvelle adresse. Si vous n'avez rien demandé, prévenez vite le responsable."
        ),
        "/",
    ),
    REMOVED: (
        "Your account was removed / Votre compte a été supprimé",
        "An operator deleted the account and its files.\nUn responsable a supprimé le compte et ses fichiers.",
        "/",
    ),
}


def write(kind: str, lines: Sequence[str], page: str) -> tuple[str, str]:
    """Return the subject and the text of a mail. `page`: the address of the drive's page, "" if there is none."""
    subject, advice, path = MAILS[kind]
    shown = ["".join(letter if letter.isprintable() else " " for letter in line) for line in lines[:MAX_LINES]]
    if len(lines) > MAX_LINES:
        shown.append(f"… +{len(lines) - MAX_LINES}")
    listed = "\n".join(f"  {line}" for line in shown)
    return subject, f"{subject}\n\n{listed}\n\n{advice}\n{page and page + path}\n"
