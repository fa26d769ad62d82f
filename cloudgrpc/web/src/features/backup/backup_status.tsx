/** The backup reminder shown in other views. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { plural, t } from "../../lib/language.ts";
import { address } from "../../lib/router.ts";
import { Link } from "../../ui/link.tsx";
import { Icon } from "../../ui/parts.tsx";

/** The number of photos that are new in the remembered folders, or weren't uploaded before the page was closed. */
export const notBackedUpCount = signal(0);

export function BackupReminder(): JSX.Element | null {
  const { place, parts } = address.value;
  if (!notBackedUpCount.value || parts.length || !["files", "photos"].includes(place)) return null;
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
