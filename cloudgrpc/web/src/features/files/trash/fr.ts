/** The sentences about the trash and older versions with their French. */
export const french = {
  "Restore all since…": "Tout restaurer depuis…",
  "Restore what was deleted": "Restaurer ce qui a été supprimé",
  "Deleted since": "Supprimé depuis",
  "Everything returns to its folder. Nothing is overwritten: a name that is taken gets a number.":
    "Tout retourne dans son dossier. Rien n’est écrasé : un nom déjà pris reçoit un numéro.",
  "Nothing was deleted since then.": "Rien n’a été supprimé depuis.",
  "Restored: {n}.": "Restaurés : {n}.",
  "With another name or folder: {n}.": "Avec un autre nom ou dossier : {n}.",
  "Left in the trash, as the path is too long: {n}.": "Restés dans la corbeille, car le chemin est trop long : {n}.",
  "Delete older versions": "Supprimer les anciennes versions",
  "Delete all older versions?": "Supprimer toutes les anciennes versions ?",
  "Each file keeps its current content. This cannot be undone.":
    "Chaque fichier garde son contenu actuel. Cette action est irréversible.",
  "Make room automatically": "Faire de la place automatiquement",
  "When a file of yours does not fit, the oldest items in the trash and the oldest versions are deleted permanently, until it does.":
    "Quand un de vos fichiers ne tient pas, les plus anciens éléments de la corbeille et les plus anciennes versions sont supprimés définitivement, jusqu’à ce qu’il tienne.",
};
