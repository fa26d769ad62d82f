/** The reminders about backups and imports that other views show. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { plural, t } from "../../lib/language.ts";
import { UNFINISHED_IMPORT } from "../../lib/offline.ts";
import { address } from "../../lib/router.ts";
import { Link } from "../../ui/link.tsx";
import { Icon, IconButton } from "../../ui/parts.tsx";

/** The number of photos that are new in the remembered folders, or weren't uploaded before the page was closed. */
export const notBackedUpCount = signal(0);

/** Whether an import has stopped before all its photos and albums were in the drive. */
export const wasImportInterrupted = signal(!!globalThis.localStorage?.getItem(UNFINISHED_IMPORT));

export function BackupReminder(): JSX.Element | null {
  const { place, parts } = address.value;
  if (parts.length || !["files", "photos"].includes(place)) return null;
  return <>{wasImportInterrupted.value && <ImportReminder />}{notBackedUpCount.value > 0 && <MissingPhotos />}</>;
}

export function forgetImport(): void {
  localStorage.removeItem(UNFINISHED_IMPORT);
  wasImportInterrupted.value = false;
}

function ImportReminder(): JSX.Element {
  return (
    <div class="note">
      <Icon name="photos" />
      <p>{t("Your Google Photos import didn't finish. Choose the same folder to continue.")}</p>
      <span class="buttons">
        <Link class="button" href="/backup/takeout">{t("Continue")}</Link>
        <IconButton icon="close" name={t("Dismiss")} onClick={forgetImport} />
      </span>
    </div>
  );
}

function MissingPhotos(): JSX.Element {
  return (
    <div class="note">
      <Icon name="photos" />
      <p>
        {t(plural("{n} item on this device isn't backed up.", "{n} items on this device aren't backed up."), {
          n: notBackedUpCount.value,
        })}
      </p>
      <span class="buttons">
        <Link class="button" href="/backup">{t("Back up")}</Link>
      </span>
    </div>
  );
}
