/** The sentences of backing up, with their French. */
import { translator } from "../../lib/language.ts";
import { t as outer } from "../../lib/words.ts";

export const t = translator(outer, {
  "Back up this phone": "Sauvegarder ce téléphone",
  "This page backs up only while it is open. Come back here for your new photos.":
    "Cette page ne sauvegarde que tant qu’elle est ouverte. Revenez ici pour vos nouvelles photos.",
  "Only what your drive lacks is sent, to the folder “{folder}”.":
    "Seul ce qui manque à vos fichiers est envoyé, dans le dossier « {folder} ».",
  "Choose the camera’s folder": "Choisir le dossier des photos",
  "Choose photos": "Choisir des photos",
  "On Android, the camera’s folder is DCIM.": "Sur Android, le dossier de l’appareil photo est DCIM.",
  "There are no photos or videos among these files.": "Il n’y a ni photo ni vidéo parmi ces fichiers.",
  "The shared files did not arrive. Share them again.":
    "Les fichiers partagés ne sont pas arrivés. Partagez-les à nouveau.",
  "Comparing with your drive": "Comparaison avec vos fichiers",
  "{n} to send": "{n} à envoyer",
  "{n} are safe already": "{n} sont déjà en sécurité",
  "Data": "Données",
  "about {size}": "environ {size}",
  "over {n} days": "sur {n} jours",
  "{size} of {free} free": "{size} sur {free} libres",
  "Not all will fit. You need {size} more.": "Tout ne tiendra pas. Il manque {size}.",
  "{n} files, at most {size} of data and storage.": "{n} fichiers, au plus {size} de données et d’espace.",
  "Back up": "Sauvegarder",
  "Back up when connected": "Sauvegarder dès la connexion",
  "{n} still to send": "Encore {n} à envoyer",
  "Waits for the connection": "Attend la connexion",
  "Waits for Wi-Fi": "Attend le Wi-Fi",
  "Today’s limit is reached": "La limite du jour est atteinte",
  "{n} were safe already": "{n} étaient déjà en sécurité",
  "{n} added": "{n} ajoutées",
  "{n} are not backed up yet. Choose them again.": "{n} ne sont pas encore sauvegardées. Choisissez-les à nouveau.",
  "{n} that you deleted or replaced in your drive were left out.":
    "{n} photos que vous avez supprimées ou remplacées dans vos fichiers n’ont pas été renvoyées.",
  "Send again": "Renvoyer",
  "{n} are safe only as smaller copies.": "{n} ne sont en sécurité qu’en copie réduite.",
  "Send the originals": "Envoyer les originaux",
  "{n} cannot be checked, because a part of the server is offline. Try again later.":
    "{n} ne peuvent pas être vérifiées, car une partie du serveur est hors ligne. Réessayez plus tard.",
  "{n} could not be read on this device.": "{n} n’ont pas pu être lues sur cet appareil.",
  "Save data": "Économiser les données",
  "Quality": "Qualité",
  "Originals": "Originaux",
  "As they are on this phone.": "Tels qu’ils sont sur ce téléphone.",
  "Smaller copies": "Copies réduites",
  "3 megapixels, with their date: enough for screens and small prints. Videos stay as they are.":
    "3 mégapixels, avec leur date : assez pour un écran ou un petit tirage. Les vidéos restent telles quelles.",
  "Limit a day": "Limite par jour",
  "no limit": "sans limite",
  "{size} sent today.": "{size} envoyés aujourd’hui.",
  "Only on Wi-Fi": "Seulement en Wi-Fi",
  "This browser cannot tell Wi-Fi from mobile data.": "Ce navigateur ne distingue pas le Wi-Fi des données mobiles.",
}, {
  "{n} are safe already": ["{n} is safe already", "{n} est déjà en sécurité"],
  "{n} files, at most {size} of data and storage.": [
    "{n} file, at most {size} of data and storage.",
    "{n} fichier, au plus {size} de données et d’espace.",
  ],
  "{n} were safe already": ["{n} was safe already", "{n} était déjà en sécurité"],
  "{n} added": ["{n} added", "{n} ajoutée"],
  "{n} are not backed up yet. Choose them again.": [
    "{n} is not backed up yet. Choose it again.",
    "{n} n’est pas encore sauvegardée. Choisissez-la à nouveau.",
  ],
  "{n} that you deleted or replaced in your drive were left out.": [
    "{n} that you deleted or replaced in your drive was left out.",
    "{n} photo que vous avez supprimée ou remplacée dans vos fichiers n’a pas été renvoyée.",
  ],
  "{n} are safe only as smaller copies.": [
    "{n} is safe only as a smaller copy.",
    "{n} n’est en sécurité qu’en copie réduite.",
  ],
  "{n} cannot be checked, because a part of the server is offline. Try again later.": [
    "{n} cannot be checked, because a part of the server is offline. Try again later.",
    "{n} ne peut pas être vérifiée, car une partie du serveur est hors ligne. Réessayez plus tard.",
  ],
  "{n} could not be read on this device.": [
    "{n} could not be read on this device.",
    "{n} n’a pas pu être lue sur cet appareil.",
  ],
});
