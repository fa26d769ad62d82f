/** The sentences of the console's frame and sign-in, with their French. */
import { translator } from "../../lib/language.ts";
import { t as outer } from "../lib/words.ts";

export const t = translator(outer, {
  "Operators’ console": "Console d’exploitation",
  "Search people": "Chercher une personne",
  "Last answer: {time}": "Dernière réponse : {time}",
  "The gateway’s own key": "Clé de la passerelle",
  "Admin key": "Clé d’administration",
  "When the gateway starts, it prints where its own key is. You stay signed in for up to 12 hours.":
    "Au démarrage, la passerelle indique où se trouve sa clé. La connexion dure 12 heures au plus.",
  "Name or e-mail": "Nom ou e-mail",
});
