/** Free the storage that older versions and the trash use: now, or automatically. */
import type { JSX } from "preact";
import { call } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { size } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { lossText } from "../../../lib/losses.ts";
import { refreshStorage, storage } from "../../../lib/session.ts";
import { ask, toast } from "../../../ui/dialogs.tsx";
import { useWork } from "../../../ui/forms.ts";

export function DeleteOlder({ reload }: { reload: () => unknown }): JSX.Element {
  const work = useWork();
  const remove = () =>
    work.run(async () => {
      await deletePreviousVersions().catch((error) => toast(errorText(error)));
      await Promise.all([reload(), refreshStorage()]);
    });
  return (
    <div class="buttons">
      <button type="button" class="button" aria-disabled={work.isBusy} onClick={remove}>
        {t("Delete older versions")}
      </button>
    </div>
  );
}

async function deletePreviousVersions(): Promise<void> {
  const { losses: [loss] = [] } = await call("HistoryService/PreviewDeletion", { olderVersionsOf: "" });
  if (!loss.versions) return;
  const text = `${t("Each file keeps its current content.")} ${lossText([loss])}`;
  if (!await ask({ title: t("Delete all older versions?"), text, button: t("Delete permanently") })) return;
  const { bytes } = await call("HistoryService/DeleteOlderVersions", { ifMatch: loss.changeToken });
  toast(t("{size} are free again.", { size: size(bytes) }));
}

export async function setAutoFree(enabled: boolean): Promise<void> {
  await call("StorageService/SetAutoFree", { enabled }).then(refreshStorage).then(
    () => toast(t("Saved")),
    (error) => toast(errorText(error)),
  );
}

/** For somebody who has just connected a device, because its app does not say why the drive is full. */
export function AutoFreeOffer(): JSX.Element {
  return (
    <section>
      <p>{t("Deleted files and older versions use your storage, too, and can stop a backup.")}</p>
      <AutoFree />
    </section>
  );
}

export function AutoFree(): JSX.Element {
  const choose = async (box: HTMLInputElement) => {
    await setAutoFree(box.checked);
    box.checked = !!storage.value?.autoFree;
  };
  return (
    <div>
      <label class="check">
        <input
          type="checkbox"
          checked={storage.value?.autoFree}
          aria-describedby="auto-free-hint"
          onChange={(event) => choose(event.currentTarget)}
        />
        {t("Make room automatically")}
      </label>
      <p class="hint" id="auto-free-hint">
        {t(
          "When a file of yours does not fit, the oldest items in the trash and the oldest versions are deleted permanently, until it does.",
        )}
      </p>
    </div>
  );
}
