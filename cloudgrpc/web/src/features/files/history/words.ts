/** The sentences of a folder's history, with their French. */
import { translator } from "../../../lib/language.ts";
import { t as outer } from "../words.ts";

export const t = translator(outer, {
  "History of “{name}”": "Historique de « {name} »",
  "Nothing has changed here lately.": "Rien n’a changé ici récemment.",
  "Added: {path}": "Ajout : {path}",
  "Changed: {path}": "Modification : {path}",
  "Renamed: {before} → {path}": "Nouveau nom : {before} → {path}",
  "Moved: {before} → {path}": "Déplacement : {before} → {path}",
  "Moved in: {path}": "Venu d’un autre dossier : {path}",
  "Moved out: {path}": "Parti vers un autre dossier : {path}",
  "Deleted: {path}": "Suppression : {path}",
  "Restored: {path}": "Restauration : {path}",
  "a visitor of a link": "un visiteur d’un lien",
  "a deleted account": "un compte supprimé",
});

export type Sentence = Parameters<typeof t>[0];
