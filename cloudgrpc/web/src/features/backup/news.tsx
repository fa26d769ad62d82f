/** What other views say about this phone's backup. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { plural, t } from "../../lib/language.ts";
import { address } from "../../lib/router.ts";
import { Link } from "../../ui/link.tsx";
import { Icon } from "../../ui/parts.tsx";

/** How many photos the remembered folders have gained, or a closed page has left unsent. */
export const unsent = signal(0);

export function UnsentNote(): JSX.Element | null {
  const { place, parts } = address.value;
  if (!unsent.value || parts.length || !["files", "photos"].includes(place)) return null;
  return (
    <div class="note">
      <Icon name="photos" />
      <p>
        {t(plural("{n} photo on this device isn't backed up.", "{n} photos on this device aren't backed up."), {
          n: unsent.value,
        })}
      </p>
      <span class="buttons">
        <Link class="button" href="/backup">{t("Back up")}</Link>
      </span>
    </div>
  );
}
