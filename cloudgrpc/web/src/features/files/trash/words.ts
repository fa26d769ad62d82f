/** The sentences of the trash, with their French. */
import { translator } from "../../../lib/language.ts";
import { t as outer } from "../words.ts";

export const t = translator(outer, {
  "{n} days left": "encore {n} jours",
  "Empty the trash": "Vider la corbeille",
  "Nothing is in the trash.": "La corbeille est vide.",
  "Deleted files stay here for {n} days and count as used storage: {size}.":
    "Les fichiers supprimés restent ici {n} jours et comptent dans l’espace utilisé : {size}.",
  "Delete “{name}” permanently?": "Supprimer « {name} » définitivement ?",
  "What you deleted in shared folders counts for their owners, who alone can delete it permanently.":
    "Ce que vous avez supprimé dans des dossiers partagés compte pour leurs propriétaires, seuls à pouvoir l’effacer.",
  "shared by {who}": "partagé par {who}",
  "Empty the trash?": "Vider la corbeille ?",
  "Restored to “{folder}”.": "Restauré dans « {folder} ».",
  "Restore all": "Tout restaurer",
  "Delete {n} items permanently?": "Supprimer {n} éléments définitivement ?",
  "Deleted permanently: {n}.": "Supprimés définitivement : {n}.",
  "Restore all since…": "Tout restaurer depuis…",
  "“{device}” moved {n} files and folders to the trash ({size}, {time}).":
    "« {device} » a mis {n} fichiers et dossiers à la corbeille ({size}, {time}).",
  "Bring them back": "Les récupérer",
  "It was intended": "C’était voulu",
  "Restore what was deleted": "Restaurer ce qui a été supprimé",
  "Deleted since": "Supprimé depuis",
  "Everything returns to its folder. Nothing is overwritten: a name that is taken gets a number.":
    "Tout retourne dans son dossier. Rien n’est écrasé : un nom déjà pris reçoit un numéro.",
  "Nothing was deleted since then.": "Rien n’a été supprimé depuis.",
  "Restored: {n}.": "Restaurés : {n}.",
  "With another name or folder: {n}.": "Avec un autre nom ou dossier : {n}.",
  "Left in the trash, as the path is too long: {n}.": "Restés dans la corbeille, car le chemin est trop long : {n}.",
}, {
  "{n} days left": ["{n} day left", "encore {n} jour"],
});
