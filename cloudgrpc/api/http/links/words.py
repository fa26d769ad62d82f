"""Say the sentences of a link's pages in English or French."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from cloudgrpc import errors
from cloudgrpc.core.accounts.locales import LANGUAGES, Locale

if TYPE_CHECKING:
    from starlette.requests import Request

ENDED = "It has ended, or the file was deleted. Ask the person who sent it for a new one."
GONE = "This file or folder is not there."
WRONG = "Wrong password. Ask the person who sent you the link."
WAIT = "Too many attempts. Try again in {n} min."
USED_UP = "The downloads of this link are used up."
FULL = "There is not enough storage left for this file. Tell the person who sent you the link."
TOO_MANY_FILES = "This folder has too many files for one download. Download the folders in it."
REFUSED = "The server refuses this. Check the name of the file and try again."
FAILED = "This did not work. Try again in a moment."
POSITION = "This file cannot be downloaded, because the position where it was taken cannot be removed from it."
PAUSED = "This link was used a lot today. Please come back in {hours} h."
TAKEN_DOWN = "The operator of this drive has taken this file down."
LOCKED = "This link has a password"
# Visitors get only these sentences, because the message of an error may name the owner's files or quota.
ERRORS: dict[type[errors.CloudError], str] = {
    errors.LinkEnded: ENDED,
    errors.LinkUsedUp: USED_UP,
    errors.LinkPaused: PAUSED,
    errors.ContentTakenDown: TAKEN_DOWN,
    errors.LinkLocked: LOCKED,
    errors.LinkPasswordWrong: WRONG,
    errors.PositionStays: POSITION,
    errors.LinkFull: FULL,
    errors.BodyTooLarge: FULL,
    errors.ArchiveTooLarge: TOO_MANY_FILES,
    errors.TooMany: WAIT,
    errors.Missing: GONE,
    errors.BadInput: REFUSED,
    errors.CloudError: FAILED,
}
FRENCH = {
    ENDED: "Il a expiré, ou le fichier a été supprimé. Demandez un nouveau lien à la personne qui vous l’a envoyé.",
    GONE: "Ce fichier ou ce dossier est introuvable.",
    WRONG: "Mot de passe incorrect. Demandez à la personne qui vous a envoyé le lien.",
    WAIT: "Trop d’essais. Réessayez dans {n} min.",
    USED_UP: "Les téléchargements de ce lien sont épuisés.",
    FULL: "Il ne reste pas assez d’espace pour ce fichier. Prévenez la personne qui vous a envoyé le lien.",
    TOO_MANY_FILES: "Ce dossier a trop de fichiers pour un seul téléchargement. Téléchargez ses sous-dossiers.",
    REFUSED: "Le serveur refuse cette demande. Vérifiez le nom du fichier et réessayez.",
    FAILED: "Cela n’a pas fonctionné. Réessayez dans un instant.",
    POSITION: "Ce fichier ne peut pas être téléchargé, car le lieu de la prise de vue ne peut pas en être retiré.",
    PAUSED: "Ce lien a beaucoup servi aujourd’hui. Revenez dans {hours}\u00a0h.",
    TAKEN_DOWN: "Le responsable du service a retiré ce fichier.",
    LOCKED: "Ce lien a un mot de passe",
    "{who} shares a file with you": "{who} partage un fichier avec vous",
    "{who} shares a folder with you": "{who} partage un dossier avec vous",
    "{who} shares an album with you": "{who} partage un album avec vous",
    "{who} shares photos with you": "{who} partage des photos avec vous",
    "{who} shares files with you": "{who} partage des fichiers avec vous",
    "{who} shares a photo with you": "{who} partage une photo avec vous",
    "{who} shares a video with you": "{who} partage une vidéo avec vous",
    "{n} photo": "{n} photo",
    "{n} photos": "{n} photos",
    "{n} video": "{n} vidéo",
    "{n} videos": "{n} vidéos",
    "{n} folder": "{n} dossier",
    "{n} folders": "{n} dossiers",
    "Previous": "Précédent",
    "Next": "Suivant",
    "All files": "Tous les fichiers",
    "Nothing is here any more": "Il n’y a plus rien ici",
    "the link ends on {day}": "lien valable jusqu’au {day}",
    "This link allows a limited number of downloads.": "Ce lien permet un nombre limité de téléchargements.",
    "Report this link": "Signaler ce lien",
    "What is wrong with it?": "Quel est le problème\u00a0?",
    "Only the operator reads this. Add your address if you want an answer.": (
        "Seul le responsable du service lit ce message. Ajoutez votre adresse si vous voulez une réponse."
    ),
    "Send the report": "Envoyer le signalement",
    "Thank you. The operator of this drive will look at the link.": "Merci. Le responsable examinera ce lien.",
    "Write an e-mail": "Écrire un e-mail",
    "Terms": "Conditions",
    "Get your own storage": "Avoir son propre espace",
    "{n} file": "{n} fichier",
    "{n} files": "{n} fichiers",
    "Download": "Télécharger",
    "Download all": "Tout télécharger",
    "Download as JPEG": "Télécharger en JPEG",
    "A small copy for every phone and for slow lines is being prepared.": (
        "Une copie légère, pour tous les téléphones et les connexions lentes, est en préparation."
    ),
    "Check again": "Vérifier à nouveau",
    "This browser cannot play this video. Download it, and open it in a video app.": (
        "Ce navigateur ne peut pas lire cette vidéo. Téléchargez-la et ouvrez-la dans une application vidéo."
    ),
    "Open the PDF": "Ouvrir le PDF",
    "Download the file to read all of it.": "Téléchargez le fichier pour le lire en entier.",
    "This folder is empty": "Ce dossier est vide",
    "More files": "Fichiers suivants",
    "Back": "Retour",
    "Send files to {who}": "Envoyer des fichiers à {who}",
    "Add your photos": "Ajouter vos photos",
    "Your name": "Votre nom",
    "Files": "Fichiers",
    "Up to {size} in all.": "Jusqu’à {size} en tout.",
    "Other visitors will not see them.": "Les autres visiteurs ne les verront pas.",
    "Anyone with this link will see them.": "Toute personne qui a ce lien les verra.",
    "Send": "Envoyer les fichiers",
    "Sent": "Envoyé",
    "{n} file was sent.": "{n} fichier a été envoyé.",
    "{n} files were sent.": "{n} fichiers ont été envoyés.",
    "Waiting for the connection": "En attente de la connexion",
    "Password": "Mot de passe",
    "Open": "Ouvrir",
    "This link no longer works": "Ce lien ne fonctionne plus",
    "This did not work": "Cela n’a pas fonctionné",
}


class Words:
    """The language that a visitor chose, or else the first of their browser's that is known."""

    def __init__(self, request: Request) -> None:
        preferred = [request.query_params.get("lang"), request.cookies.get("lang")]
        preferred += re.findall(r"(?:^|,)\s*([a-z]+)", request.headers.get("accept-language", "").lower())
        self.language = next((str(language) for language in preferred if language in LANGUAGES), "en")

    def __call__(self, sentence: str, **facts: object) -> str:
        return (FRENCH[sentence] if self.language == "fr" else sentence).format(**facts)

    def count(self, n: int, noun: str) -> str:
        """Return a number with its noun, such as "2 photos", or "" for none."""
        plural = "s" if n > 1 else ""
        return self(f"{{n}} {noun}{plural}", n=n) if n else ""

    def error(self, error: errors.CloudError) -> str:
        sentence = next(sentence for kind, sentence in ERRORS.items() if isinstance(error, kind))
        seconds = error.facts.get("seconds")
        minutes = -(-seconds // 60) if isinstance(seconds, int) else 1
        return self(sentence, n=minutes, hours=-(-minutes // 60))

    def size(self, size_bytes: int) -> str:
        return Locale(self.language).size(size_bytes)

    def day(self, at: int) -> str:
        return Locale(self.language).day(at)

    def moment(self, at: int) -> str:
        return Locale(self.language).minute(at)
