/** The sentences of the editor, with their French. */
import { translator } from "../../../lib/language.ts";
import { t as outer } from "../preview/words.ts";

export const t = translator(outer, {
  "Text": "Texte",
  "Save": "Enregistrer",
  "Saving": "Enregistrement",
  "Saved as version {n}": "Enregistré comme version {n}",
  "Not saved yet. This device keeps your text.": "Pas encore enregistré. Cet appareil garde votre texte.",
  "Not saved yet. Do not leave this page.": "Pas encore enregistré. Ne quittez pas cette page.",
  "Your text was not saved.": "Votre texte n’a pas été enregistré.",
  "Your text is saved as “{name}”.": "Votre texte est enregistré sous « {name} ».",
  "Discard": "Abandonner",
  "Discard your changes?": "Abandonner vos modifications ?",
  "You can read this file, but not change it.": "Vous pouvez lire ce fichier, mais pas le modifier.",
  "Only texts of up to {size} can be edited here. Download this one.":
    "Seuls les textes d’au plus {size} peuvent être modifiés ici. Téléchargez celui-ci.",
  "This file is no text, so it cannot be edited here.":
    "Ce fichier n’est pas un texte et ne peut pas être modifié ici.",
  "Saving here would damage this file, because its encoding is faulty or cannot be written. Download it.":
    "L’enregistrer ici abîmerait ce fichier, car son encodage est défectueux ou ne peut pas être écrit. Téléchargez-le.",
  "This file has several kinds of line endings. Saving makes them all the most frequent kind.":
    "Ce fichier a plusieurs sortes de fins de ligne. À l’enregistrement, toutes prennent la plus fréquente.",
  "Save as UTF-8?": "Enregistrer en UTF-8 ?",
  "Save as UTF-8": "Enregistrer en UTF-8",
  "The file’s encoding, {encoding}, has no “{letter}”. Old programs may show the accents of UTF-8 wrongly.":
    "L’encodage du fichier, {encoding}, n’a pas de « {letter} ». D’anciens logiciels peuvent mal afficher les accents en UTF-8.",
  "This file cannot be saved": "Ce fichier ne peut pas être enregistré",
  "It was deleted, or you may no longer change it. Your text can become a new file in your own files.":
    "Il a été supprimé, ou vous ne pouvez plus le modifier. Votre texte peut devenir un nouveau fichier dans vos fichiers.",
  "Save as a new file": "Créer un nouveau fichier",
  "This file was changed meanwhile": "Ce fichier a été modifié entre-temps",
  "{who} has saved version {n}: {when}.": "{who} a enregistré la version {n} : {when}.",
  "Version {n} was saved: {when}.": "La version {n} a été enregistrée : {when}.",
  "“Keep both” makes your text a new file. If you replace that version, it stays under “Details and versions”.":
    "« Garder les deux » fait de votre texte un nouveau fichier. Si vous remplacez cette version, elle reste sous « Détails et versions ».",
  "Replace": "Remplacer",
});
