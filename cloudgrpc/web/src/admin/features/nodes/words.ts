/** The sentences of nodes, with their French. */
import { translator } from "../../../lib/language.ts";
import { t as outer } from "../../lib/words.ts";

export const t = translator(outer, {
  "Drain {node}?": "Vider {node} ?",
  "Its copies move to the other nodes. Files stay readable.":
    "Ses copies partent vers les autres nœuds. Les fichiers restent lisibles.",
  "Other nodes that take data now: {n}": "Autres nœuds qui acceptent des données : {n}",
  "Drain {node}": "Vider {node}",
  "Stop draining {node}?": "Arrêter le vidage de {node} ?",
  "It takes data again, and copies move back to it.": "Il accepte à nouveau des données, et des copies y reviennent.",
  "{node} still holds copies. It can be removed once it is drained.":
    "{node} contient encore des copies. Il pourra être retiré une fois vidé.",
  "Remove {node}?": "Retirer {node} ?",
  "{n} files exist only on {node}. Removing it loses them.":
    "{n} fichiers n’existent que sur {node}. Si vous le retirez, ils seront perdus.",
  "No file will be lost.": "Aucun fichier ne sera perdu.",
  "What is on its disk now cannot join again.": "Ce qui est sur son disque ne pourra plus revenir dans le cluster.",
  "Remove {node}": "Retirer {node}",
  "More would be lost now. Cancel, and begin again.":
    "La perte serait maintenant plus grande. Annulez, puis recommencez.",
  "{node} was removed.": "{node} a été retiré.",
  "Revoke the certificates and codes of {node}?": "Révoquer les certificats et codes de {node} ?",
  "The gateway then refuses the node, and rebuilds its copies from the others.":
    "La passerelle refuse alors ce nœud et refait ses copies à partir des autres.",
  "Start the repair?": "Lancer la réparation ?",
  "Do not wait for nodes that just went offline": "Ne pas attendre les nœuds hors ligne depuis peu",
  "Repair started. Chunks with too few copies: {n}. Without any: {lost}.":
    "Réparation lancée. Blocs en manque de copies : {n}. Sans aucune : {lost}.",
  "Scrub {node}?": "Relire {node} ?",
  "Scrub all nodes?": "Relire tous les nœuds ?",
  "The scrub has started. Each node’s page shows the result.":
    "La relecture a commencé. La page de chaque nœud en donne le résultat.",
  "Without certificates, a node runs on the gateway’s machine. For other machines, first run: {command}":
    "Sans certificats, un nœud tourne sur la machine de la passerelle. Pour d’autres machines, lancez d’abord : {command}",
  "Capacity in GB": "Capacité en Go",
  "Its address": "Son adresse",
  "Its port": "Son port",
  "Where it reaches the gateway (optional)": "Où il joint la passerelle (facultatif)",
  "{node} exists and is online.": "{node} existe et est en ligne.",
  "{node} has joined": "{node} a rejoint le cluster",
  "The code has expired": "Le code a expiré",
  "Paste this line on the new machine.": "Collez cette ligne sur la nouvelle machine.",
  "Paste this line on the gateway’s machine.": "Collez cette ligne sur la machine de la passerelle.",
  "That installs a service on Debian or Ubuntu. On other systems, use this line.":
    "Elle installe un service sous Debian ou Ubuntu. Sur un autre système, utilisez cette ligne.",
  "Copy this line": "Copier cette ligne",
  "It asks for this code, which works once, for 15 minutes.":
    "Elle demande ce code, valable une fois, pendant 15 minutes.",
  "Copy the code": "Copier le code",
  "The code leads to {address}, so it works only on the gateway’s machine.":
    "Le code mène à {address} : il ne fonctionne que sur la machine de la passerelle.",
  "draining": "en vidage",
  "empty": "vide",
  "takes no new chunks": "n’accepte plus de données",
  "online": "en ligne",
  "unreachable": "injoignable",
  "It sends heartbeats, but no gateway can read from it.": "Il se signale, mais aucune passerelle ne peut le lire.",
  "No heartbeat for {time}.": "Aucun signal depuis {time}.",
  "It can be removed.": "Il peut être retiré.",
  "{n} copies to move": "{n} copies à déplacer",
  "about {time}": "environ {time}",
  "Stop draining": "Arrêter le vidage",
  "Drain": "Vider",
  "Node": "Nœud",
  "Round trip": "Aller-retour",
  "Reading": "Lecture",
  "Writing": "Écriture",
  "Waiting for {node}": "En attente de {node}",
  "The code ends: {time}": "Expiration du code : {time}",
  "Copies that cannot move": "Copies impossibles à déplacer",
  "Way": "Liaison",
  "tunnel": "tunnel",
  "inbound": "entrante",
  "Tunnel: the node connects to the gateway": "Tunnel : le nœud se connecte à la passerelle",
  "Inbound: the gateway calls its address": "Entrante : la passerelle appelle son adresse",
  "Zone": "Zone",
  "Can fail together with": "Peut tomber en panne avec",
  "Share earned by proofs": "Part gagnée par ses preuves",
  "distrusted": "non fiable",
  "Limit": "Limiter",
  "Limit the capacity of {node}": "Limiter la capacité de {node}",
  "It offers {size}. Leave the field empty for no limit.":
    "Il propose {size}. Laissez le champ vide pour ne pas le limiter.",
  "Trust again": "Refaire confiance",
  "Trust {node} again?": "Refaire confiance à {node} ?",
  "Its copies count again, and it earns its share like a new node.":
    "Ses copies comptent à nouveau, et il gagne sa part comme un nouveau nœud.",
  "Version": "Version",
  "old": "ancienne",
  "Not yet on {version}": "Pas encore en {version}",
  "Upgrade": "Mettre à jour",
  "Upgrade these nodes to {version}?": "Mettre ces nœuds à jour vers {version} ?",
  "One at a time, while all files stay readable. A node that fails goes back.":
    "Un à la fois, tant que tous les fichiers restent lisibles. Un nœud qui échoue revient à sa version.",
  "To upgrade a machine by hand, paste this line there.":
    "Pour mettre une machine à jour à la main, collez-y cette ligne.",
  "It cannot be upgraded from the server.": "Il ne peut pas être mis à jour depuis le serveur.",
  "Its holder refuses upgrades from the server.": "Son détenteur refuse les mises à jour depuis le serveur.",
  "It can be upgraded.": "Il peut être mis à jour.",
  "It is fetching the upgrade.": "Il télécharge la mise à jour.",
  "It waits for its turn, and until all its files can be read from other nodes.":
    "Il attend son tour, et que tous ses fichiers soient lisibles sur d’autres nœuds.",
  "It is trying the upgrade.": "Il essaie la mise à jour.",
  "The upgrade failed: {reason}": "La mise à jour a échoué : {reason}",
  "Health": "Santé",
  "Failed calls": "Appels en échec",
  "Last scrub": "Dernière relecture",
  "Running scrub": "Relecture en cours",
  "Certificate ends": "Expiration du certificat",
  "Some files now depend on another offline node coming back.":
    "Certains fichiers dépendent maintenant du retour d’un autre nœud hors ligne.",
}, {
  "{n} files exist only on {node}. Removing it loses them.": [
    "{n} file exists only on {node}. Removing it loses the file.",
    "{n} fichier n’existe que sur {node}. Si vous retirez ce nœud, le fichier sera perdu.",
  ],
  "{n} copies to move": ["{n} copy to move", "{n} copie à déplacer"],
});

export type Sentence = Parameters<typeof t>[0];
