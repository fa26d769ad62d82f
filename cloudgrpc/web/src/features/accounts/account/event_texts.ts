/** Events as short sentences in the person's language. */
import { size } from "../../../lib/format.ts";
import { fill, language } from "../../../lib/language.ts";
import { withoutMarks } from "../../../lib/marks.ts";

/** An event has its paths only in its message, in the form that this reader may see. `paths` finds them there. */
const SENTENCES: Record<string, [english: string, french: string, paths?: RegExp]> = {
  "account.enrolled": ["Account created", "Compte créé"],
  "account.renamed": ["Name changed", "Nom modifié"],
  "account.moved": ["Address changed from {before} to {email}", "Adresse {before} remplacée par {email}"],
  "account.closed": ["Account closed", "Compte fermé"],
  "account.reopened": ["Account opened again", "Compte rouvert"],
  "user.disabled": ["Account blocked", "Compte bloqué"],
  "user.enabled": ["Account unblocked", "Compte débloqué"],
  "quota.changed": ["Storage set to {quota}", "Espace fixé à {quota}"],
  "plan.ended": ["{size} of paid storage ran out", "Fin de {size} d’espace payant"],
  "storage.removed": [
    "{size} deleted, because the account was long over its storage",
    "Suppression de {size}, car le compte dépassait son espace depuis longtemps",
  ],
  "session.started": ["Signed in with a code", "Connexion avec un code"],
  "session.ended": ["Signed out", "Déconnexion"],
  "session.expired": ["Signed out automatically", "Déconnexion automatique"],
  "access_key.added": ["Access key {1} created", "Clé d’accès {1} créée", /^the access key (.+?) was created to/s],
  "access_key.ended": ["Access key {1} ended", "Clé d’accès {1} révoquée", /^the access key (.+) was ended$/s],
  "file.uploaded": ["{1} uploaded", "Envoi de {1}", /^(.+) was uploaded$/s],
  "upload.abandoned": ["Upload of {1} abandoned", "Envoi de {1} abandonné", /^an upload of (.+) was abandoned$/s],
  "folder.made": ["Folder {1} created", "Dossier {1} créé", /^folder (.+) was created$/s],
  "entry.moved": ["{1} moved to {2}", "Déplacement de {1} vers {2}", /^(.+) was moved to (.+)/s],
  "entry.copied": ["{1} copied to {2}", "Copie de {1} vers {2}", /^(.+) was copied to (.+)/s],
  "entry.changed": [
    "Date or mode of {1} changed",
    "Date ou mode de {1} modifié",
    /^the time or mode of (.+) was changed$/s,
  ],
  "entry.trashed": ["{1} moved to the trash", "Mise à la corbeille de {1}", /^(.+) was moved to the trash$/s],
  "entry.restored": ["{1} restored", "Restauration de {1}", /^(.+) was restored from/s],
  "entry.purged": ["{1} deleted permanently", "Suppression définitive de {1}", /^(.+) was permanently/s],
  "trash.ended": ["{1} expired in the trash", "{1} a expiré dans la corbeille", /^(.+) expired in/s],
  "storage.auto_free": ["“Make room automatically” changed", "Réglage « Faire de la place automatiquement » modifié"],
  "storage.freed": [
    "Oldest trash and versions deleted to make room for {1}",
    "Corbeille et versions les plus anciennes supprimées pour faire de la place à {1}",
    /^.+? were freed for (.+); items/s,
  ],
  "trash.emptied": ["Trash emptied", "Corbeille vidée"],
  "version.restored": ["Version {1} of {2} restored", "Version {1} de {2} restaurée", /^version (\d+) of (.+) was/s],
  "version.corrected": [
    "Version {1} of {2} was sent with a wrong checksum. Check its content.",
    "La version {1} de {2} a été envoyée avec une somme de contrôle fausse. Vérifiez son contenu.",
    /^version (\d+) of (.+) was sent with/s,
  ],
  "version.deleted": ["Version {1} of {2} deleted", "Version {1} de {2} supprimée", /^version (\d+) of (.+) was/s],
  "versions.deleted": [
    "Older versions in {1} deleted",
    "Anciennes versions supprimées dans {1}",
    /^older versions in (.+) were/s,
  ],
  "versions.ended": [
    "Oldest versions of {1} deleted",
    "Anciennes versions de {1} supprimées",
    /^older versions of (.+) were/s,
  ],
  "share.made": ["{1} shared with {email}", "Partage de {1} avec {email}", /^(.+) is shared with/s],
  "share.changed": [
    "Share of {1} with {email} changed",
    "Partage de {1} avec {email} modifié",
    /^(.+) is shared with/s,
  ],
  "share.ended": ["{1} no longer shared with {email}", "Fin du partage de {1} avec {email}", /^(.+) is no longer/s],
  "link.made": ["Link to {1} made", "Lien vers {1} créé", /^an? \w+ link to (.+) was/s],
  "link.changed": ["Link to {1} changed", "Lien vers {1} modifié", /^an? \w+ link to (.+) was/s],
  "link.ended": ["Link to {1} ended", "Lien vers {1} terminé", /^an? \w+ link to (.+) was/s],
  "link.used_up": ["Link to {1} used up", "Lien vers {1} épuisé", /^the downloads of a public link to (.+) are/s],
  "link.received": ["{1} received by a link", "Réception de {1} par un lien", /^(.+) arrived through/s],
  "payment.begun": ["Payment of {amount_xaf} XAF started", "Paiement de {amount_xaf} FCFA commencé"],
  "payment.processing": ["Payment of {amount_xaf} XAF requested", "Paiement de {amount_xaf} FCFA demandé"],
  "payment.completed": ["Payment of {amount_xaf} XAF received", "Paiement de {amount_xaf} FCFA reçu"],
  "payment.failed": ["Payment of {amount_xaf} XAF failed", "Paiement de {amount_xaf} FCFA échoué"],
  "payment.cancelled": ["Payment of {amount_xaf} XAF cancelled", "Paiement de {amount_xaf} FCFA annulé"],
  "payment.closed": ["Payment of {amount_xaf} XAF closed", "Paiement de {amount_xaf} FCFA clos"],
  "payment.refunded": ["Payment of {amount_xaf} XAF refunded", "Paiement de {amount_xaf} FCFA remboursé"],
  "payment.unclear": ["Payment of {amount_xaf} XAF unclear", "Paiement de {amount_xaf} FCFA incertain"],
  "payment.attention": [
    "Payment of {amount_xaf} XAF passed to an operator",
    "Paiement de {amount_xaf} FCFA transmis à un responsable",
  ],
  "payment.reconciled": ["Payment of {amount_xaf} XAF checked", "Paiement de {amount_xaf} FCFA vérifié"],
  "payment.referenced": ["Payment of {amount_xaf} XAF registered", "Paiement de {amount_xaf} FCFA enregistré"],
};

/** Return the sentence for an event, or the server's English message if the page knows none. */
export function sentenceOf(kind: string, message: string, details: Record<string, unknown>): string {
  const [english, french, paths = /^/] = SENTENCES[kind] ?? [];
  const found = paths.exec(message);
  if (!english || !found) return withoutMarks(message);
  const facts = {
    ...details,
    ...found,
    quota: size(Number(details.after_bytes ?? 0)),
    size: size(Number(details.bytes ?? 0)),
  };
  return fill(language.value === "fr" ? french : english, facts);
}
