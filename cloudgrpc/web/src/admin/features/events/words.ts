/** The sentences of events, with their French. */
import { translator } from "../../../lib/language.ts";
import { t as outer } from "../../lib/words.ts";

export const t = translator(outer, {
  "Sign-ins": "Connexions",
  "Refused calls": "Appels refusés",
  "Topic": "Sujet",
  "Show older events": "Afficher les événements plus anciens",
});

export type Sentence = Parameters<typeof t>[0];
