/** Free the storage that older versions and the trash use: now, or automatically. */
import type { JSX } from "preact";
import { call } from "../api.ts";
import { ask, toast } from "../dialogs.tsx";
import { size } from "../format.ts";
import { useWork } from "../forms.ts";
import { refreshStorage } from "../session.ts";
import { errorText, translator } from "../words.ts";

const t = translator({
  "Delete older versions": "Supprimer les anciennes versions",
  "Delete all older versions?": "Supprimer toutes les anciennes versions ?",
  "Each file keeps its current content. This cannot be undone.":
    "Chaque fichier garde son contenu actuel. Cette action est irréversible.",
});

export function DeleteOlder({ reload }: { reload: () => unknown }): JSX.Element {
  const work = useWork();
  const remove = async () => {
    const text = t("Each file keeps its current content. This cannot be undone.");
    if (!await ask({ title: t("Delete all older versions?"), text, button: t("Delete permanently") })) return;
    work.run(async () => {
      await call("HistoryService/DeleteOlderVersions", {}).then(
        ({ bytes }) => toast(t("{size} are free again.", { size: size(bytes) })),
        (error) => toast(errorText(error)),
      );
      await Promise.all([reload(), refreshStorage()]);
    });
  };
  return (
    <div class="buttons">
      <button type="button" class="button" aria-disabled={work.isBusy} onClick={remove}>
        {t("Delete older versions")}
      </button>
    </div>
  );
}
