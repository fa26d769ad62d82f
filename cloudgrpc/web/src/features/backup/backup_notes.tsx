/** The reminders about unfinished backups and imports. */
import type { JSX } from "preact";
import { plural, t } from "../../lib/language.ts";
import { Link } from "../../ui/link.tsx";
import { Icon, IconButton } from "../../ui/parts.tsx";
import { forgetImport, notBackedUpCount, wasImportInterrupted } from "./backup_status.ts";

export function BackupNotes(): JSX.Element {
  return <>{wasImportInterrupted.value && <ImportReminder />}{notBackedUpCount.value > 0 && <MissingPhotos />}</>;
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
