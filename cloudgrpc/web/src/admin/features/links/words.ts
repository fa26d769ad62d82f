/** The sentences of public links, with their French. */
import { translator } from "../../../lib/language.ts";
import { t as outer } from "../../lib/words.ts";

export const t = translator(outer, {
  "blocked": "bloqué",
  "suspended": "suspendu",
  "taken down": "retiré",
  "all links suspended": "tous les liens suspendus",
  "Reports": "Signalements",
  "Reports: {count}": "Signalements : {count}",
  "No link was reported.": "Aucun lien n’a été signalé.",
  "Sent": "Trafic",
  "Sent by links": "Trafic des liens",
  "In all": "En tout",
  "Look": "Examiner",
  "Open it. Its files may be harmful.": "Ouvrir. Ses fichiers peuvent être dangereux.",
  "Dismiss": "Classer sans suite",
  "Take down": "Retirer le contenu",
  "Reported: {paths}": "Signalé : {paths}",
  "the whole link": "tout le lien",
  "Change the blocked files": "Modifier les fichiers bloqués",
  "Block only these files": "Ne bloquer que ces fichiers",
  "Write one path on each line, or / for all files.": "Écrivez un chemin par ligne, ou / pour tous les fichiers.",
  "Block only these files (optional)": "Ne bloquer que ces fichiers (facultatif)",
  "Write one path on each line. Otherwise the reported files are blocked, or all if none was named.":
    "Écrivez un chemin par ligne. Sinon, les fichiers signalés sont bloqués, ou tous si aucun n’a été désigné.",
  "Undo the takedown": "Annuler le retrait",
  "Suspend all links": "Suspendre tous ses liens",
  "Resume the links": "Rétablir ses liens",
  "Address of a reported link": "Adresse d’un lien signalé",
  "End": "Désactiver le lien",
  "End all links of this account": "Désactiver tous les liens de ce compte",
  "End this link permanently?": "Désactiver ce lien définitivement ?",
  "End all its links permanently?": "Désactiver tous ses liens définitivement ?",
});

export type Sentence = Parameters<typeof t>[0];
