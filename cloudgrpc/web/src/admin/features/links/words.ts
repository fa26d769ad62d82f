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
