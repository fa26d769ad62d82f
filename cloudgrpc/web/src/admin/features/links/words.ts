/** The sentences of public links, with their French. */
import { translator } from "../../../lib/language.ts";
import { t as outer } from "../../lib/words.ts";

export const t = translator(outer, {
  "blocked": "bloqué",
  "suspended": "suspendu",
  "Address of a reported link": "Adresse d’un lien signalé",
  "End": "Terminer",
  "End all links of this account": "Terminer tous les liens de ce compte",
  "End this link permanently?": "Terminer ce lien définitivement ?",
  "End all its links permanently?": "Terminer tous ses liens définitivement ?",
});

export type Sentence = Parameters<typeof t>[0];
