/** The sentences of the overview, with their French. */
import { translator } from "../../../lib/language.ts";
import { t as outer } from "../../lib/words.ts";

export const t = translator(outer, {
  "Further copies": "Autres copies",
  "Unfinished and other": "Inachevé et divers",
  "Free": "Libre",
  "Compression saves {size} on the nodes.": "La compression économise {size} sur les nœuds.",
  "Pool": "Capacité",
  "{node} has been offline for {time}": "{node} est hors ligne depuis {time}",
  "{node} runs, but no gateway can read from it": "{node} tourne, mais aucune passerelle ne peut le lire",
  "This gateway cannot read from {node}": "Cette passerelle ne peut pas lire {node}",
  "Its copies do not count. Check its port, line and disk.":
    "Ses copies ne comptent pas. Vérifiez son port, sa ligne et son disque.",
  "Its copies count while another gateway can.": "Ses copies comptent tant qu’une autre passerelle le peut.",
  "Some files cannot be read": "Certains fichiers sont illisibles",
  "All their copies are on nodes that are offline.": "Toutes leurs copies sont sur des nœuds hors ligne.",
  "{node} takes no new chunks": "{node} n’accepte plus de données",
  "{node} is unhealthy": "{node} fonctionne mal",
  "{node} is nearly full": "{node} est presque plein",
  "{node} has too many unknown files, so nothing is deleted there":
    "{node} a trop de fichiers inconnus : rien n’y est supprimé",
  "Open {node}": "Ouvrir {node}",
  "Start it again. If the machine is lost, remove it.": "Redémarrez-le. S’il est perdu, retirez-le.",
  "{n} chunks have no good copy": "{n} blocs n’ont aucune bonne copie",
  "Start every node that held them. A check names the files.":
    "Redémarrez les nœuds qui les avaient. Une vérification nomme les fichiers.",
  "Uploads need {n} nodes that take data": "Les envois exigent {n} nœuds qui acceptent des données",
  "Nodes and payments are compared with the backup": "Nœuds et paiements sont comparés à la sauvegarde",
  "{n} copies to rebuild": "{n} copies à refaire",
  "If the master key is lost, so is every file": "Sans la clé maîtresse, tous les fichiers sont perdus",
  "Back it up on the gateway’s machine: {command}": "Sauvegardez-la sur la machine de la passerelle : {command}",
  "A certificate expires soon": "Un certificat expire bientôt",
  "The pool is nearly full": "La capacité est presque épuisée",
  "Nearly all storage is promised to accounts": "Presque tout l’espace est promis aux comptes",
  "Decide": "Décider",
  "{n} payments need a decision": "{n} paiements attendent une décision",
  "Some files cannot be read: no good copy of them is left.":
    "Certains fichiers sont illisibles : il n’en reste aucune bonne copie.",
  "The drive was restored from a backup, and is read-only.":
    "Le service a été restauré d’une sauvegarde et reste en lecture seule.",
  "Nothing can be stored: too few nodes take data.":
    "Rien ne peut être enregistré : trop peu de nœuds acceptent des données.",
  "All files can be read, but {n} nodes are offline.":
    "Tous les fichiers sont lisibles, mais {n} nœuds sont hors ligne.",
  "All files can be read, but some have too few copies.":
    "Tous les fichiers sont lisibles, mais certains ont trop peu de copies.",
  "All files have all their copies.": "Tous les fichiers ont toutes leurs copies.",
  "Nothing needs you. All files have all their copies.": "Rien à faire. Tous les fichiers ont toutes leurs copies.",
  "Promised to accounts": "Promis aux comptes",
  "The state of the cluster is not known.": "L’état du cluster est inconnu.",
  "{all} in 24 h, now {speed}/s": "{all} en 24 h, {speed}/s",
  "Some files cannot be read until an offline node is back.":
    "Certains fichiers sont illisibles jusqu’au retour d’un nœud hors ligne.",
  "The backup on the nodes failed or is out of date": "La sauvegarde sur les nœuds a échoué ou est trop ancienne",
  "The database is empty, but the nodes hold files":
    "La base de données est vide, mais les nœuds contiennent des fichiers",
}, {
  "{n} chunks have no good copy": ["{n} chunk has no good copy", "{n} bloc n’a aucune bonne copie"],
  "Uploads need {n} nodes that take data": [
    "Uploads need a node that takes data",
    "Les envois exigent un nœud qui accepte des données",
  ],
  "{n} copies to rebuild": ["{n} copy to rebuild", "{n} copie à refaire"],
  "{n} payments need a decision": ["{n} payment needs a decision", "{n} paiement attend une décision"],
  "All files can be read, but {n} nodes are offline.": [
    "All files can be read, but one node is offline.",
    "Tous les fichiers sont lisibles, mais un nœud est hors ligne.",
  ],
});

export type Sentence = Parameters<typeof t>[0];
