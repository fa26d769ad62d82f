/** The sentences of the preview, with their French. */
import { translator } from "../../../lib/language.ts";
import { t as outer } from "../words.ts";

export const t = translator(outer, {
  "Link to": "Lien vers",
  "by you": "par vous",
  "by {who}": "par {who}",
  "kept while storage is free": "gardée tant qu’il reste de l’espace",
  "current": "actuelle",
  "Back to the folder": "Retour au dossier",
  "{n} of {all}": "{n} sur {all}",
  "Folder": "Dossier",
  "Back to the photos": "Retour aux photos",
  "Date": "Date",
  "Pixels": "Pixels",
  "Length": "Durée",
  "Favourite": "Favori",
  "Original, {size}": "Original, {size}",
  "Loading the original, {size}": "Chargement de l’original, {size}",
  "This picture has no preview.": "Cette image n’a pas d’aperçu.",
  "This browser cannot play this video. Download it, and open it in a video app.":
    "Ce navigateur ne peut pas lire cette vidéo. Téléchargez-la et ouvrez-la dans une application vidéo.",
  "A small copy for every phone and for slow lines is being prepared.":
    "Une copie légère, pour tous les téléphones et les connexions lentes, est en préparation.",
  "Versions": "Versions",
  "This kind of file has no preview. Download it.": "Ce type de fichier n’a pas d’aperçu. Téléchargez-le.",
  "Edit": "Modifier",
  "This device has changes that you have not saved.": "Cet appareil a des modifications non enregistrées.",
  "Continue editing": "Reprendre",
  "Open the PDF": "Ouvrir le PDF",
  "This file is empty.": "Ce fichier est vide.",
  "These are the first {size}. Download the file to read all of it.":
    "Seul le début est affiché ({size}). Téléchargez le fichier pour le lire en entier.",
  "Version {n}": "Version {n}",
  "Version {n} is the current one again.": "La version {n} est de nouveau la version actuelle.",
  "Show version {n} to others?": "Montrer la version {n} aux autres ?",
  "People with a link or share of this file have never seen this version.":
    "Les personnes qui ont un lien ou un partage de ce fichier n’ont jamais vu cette version.",
  "Restore and show": "Restaurer et montrer",
  "Delete version {n}": "Supprimer la version {n}",
  "Version {n} is deleted.": "La version {n} est supprimée.",
});
