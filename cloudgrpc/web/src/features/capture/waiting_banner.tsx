/** Reminders about an unfinished scan, and about shared files that haven't been saved. */
import type { JSX } from "preact";
import { listKeptFiles } from "../../lib/unsaved_work.ts";
import { plural, t } from "../../lib/language.ts";
import { useLoaded } from "../../lib/loading.ts";
import { Link } from "../../ui/link.tsx";
import { waitingChanges } from "../transfers/index.ts";
import { isScannedPage } from "./scanned_pages.ts";
import { isAwaitingConfirmation } from "./shared_files.tsx";

export function WaitingFilesPage(): JSX.Element {
  const { data: kept = [] } = useLoaded(listKeptFiles, waitingChanges.value);
  const n = kept.filter(isAwaitingConfirmation).length;
  return (
    <>
      {kept.some(isScannedPage) && (
        <div class="note cut-off">
          <p>{t("You have an unfinished scan.")}</p>
          <Link class="button plain" href="/scan">{t("Continue")}</Link>
        </div>
      )}
      {n > 0 && (
        <div class="note cut-off">
          <p>{t(plural("{n} file is waiting to be saved.", "{n} files are waiting to be saved."), { n })}</p>
          <Link class="button plain" href="/save">{t("View")}</Link>
        </div>
      )}
    </>
  );
}
