/** Say that a device has deleted a large part of the drive, and offer to bring it all back. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { errorText } from "../../../lib/errors.ts";
import { size, when } from "../../../lib/format.ts";
import { refreshStorage, storage } from "../../../lib/session.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { useWork } from "../../../ui/forms.ts";
import { Icon, IconButton } from "../../../ui/parts.tsx";
import { restoreSince } from "./restore_since.tsx";
import { t } from "./words.ts";

export function MassDeletionPage(): JSX.Element {
  const [, redraw] = useState({});
  const work = useWork();
  const notes = storage.value?.massDeletions.map(({ keyId = "", device = "", since = "", entries, totalBytes }) => {
    const key = `mass deletion ${keyId}`;
    const bringBack = () =>
      work.run(async () => {
        await restoreSince(since, keyId).catch((error) => toast(errorText(error)));
        await refreshStorage();
      });
    const dismiss = () => {
      localStorage.setItem(key, since);
      redraw({});
    };
    return localStorage.getItem(key) !== since && (
      <div class="note warn" key={key}>
        <Icon name="warning" />
        <p>
          {t("“{device}” moved {n} files and folders to the trash ({size}, {time}).", {
            device,
            n: Number(entries),
            size: size(totalBytes),
            time: when(since),
          })}
        </p>
        <span class="buttons">
          <button type="button" class="button main" onClick={bringBack}>{t("Bring them back")}</button>
          <IconButton icon="close" name={t("It was intended")} onClick={dismiss} />
        </span>
      </div>
    );
  });
  return <>{notes}</>;
}
