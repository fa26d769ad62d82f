/** The sentences of payments, with their French. */
import { translator } from "../../../lib/language.ts";
import { t as outer } from "../../lib/words.ts";

export const t = translator(outer, {
  "begun": "commencé",
  "asked": "demandé",
  "Download as CSV": "Télécharger en CSV",
  "First day (UTC)": "Premier jour (UTC)",
  "Last day": "Dernier jour",
  "Payment ID": "Numéro du paiement",
  "Needs a decision": "À décider",
  "These are test payments ({mode}).": "Ce sont des paiements d’essai ({mode}).",
  "Storage cannot be bought: the gateway has no Campay account.":
    "Aucun achat n’est possible : la passerelle n’a pas de compte Campay.",
  "Revenue": "Recettes",
  "This month": "Ce mois-ci",
  "Storage sold": "Espace vendu",
  "Success rate": "Taux de réussite",
  "At Campay": "Chez Campay",
  "Revenue by day": "Recettes par jour",
  "Campay’s reference": "Référence Campay",
  "Next check": "Prochain contrôle",
  "State of the payment: {state}": "État du paiement : {state}",
  "Record a refund": "Noter un remboursement",
  "This takes the storage back, and moves no money. Refund the buyer through the mobile operator.":
    "L’espace est repris, sans transfert d’argent. Remboursez l’acheteur par son opérateur mobile.",
  "Ask Campay": "Interroger Campay",
  "If Campay confirms the payment, the storage is added.": "Si Campay confirme le paiement, l’espace est ajouté.",
  "Set the reference": "Saisir la référence",
  "Close the payment": "Clore le paiement",
  "No storage is added. If the money arrives later, it still counts.":
    "Aucun espace n’est ajouté. Si l’argent arrive plus tard, il compte quand même.",
  "Filter": "Filtrer",
});

export type Sentence = Parameters<typeof t>[0];
