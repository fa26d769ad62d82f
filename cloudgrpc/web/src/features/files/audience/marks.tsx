/** The marks that show how an item is shared, or that it's damaged. They differ by shape, not only by colour. */
import type { JSX } from "preact";
import { t } from "../../../lib/language.ts";
import type { Audience } from "../../../lib/rpc_types.ts";
import { Icon } from "../../../ui/parts.tsx";
import { listing } from "../browse/listing.ts";
import type { Entry } from "../entries.ts";
import { OfflineMark } from "../offline_copies.tsx";

/** A suspended link doesn't make anything public. */
export function countPublicLinks({ publicLinks = 0, suspendedLinks = 0 }: Audience = {}): number {
  return publicLinks - suspendedLinks;
}

export function PublicMark(): JSX.Element {
  return (
    <span class="mark public">
      <Icon name="globe" class="s" />
      {t("Public")}
    </span>
  );
}

export function Marks({ entry }: { entry: Entry }): JSX.Element {
  const { id, marks = [], parent, isDamaged } = entry;
  const isPublic = marks.includes("public") || countPublicLinks(listing.value.audience) > 0;
  return (
    <>
      {isDamaged && <span class="mark damaged">{t("Damaged")}</span>}
      {marks.includes("members") && <Mark icon="people" name={t("shared")} />}
      {marks.includes("file_request") && <Mark icon="inbox" name={t("File request")} />}
      {isPublic && parent.permission !== "read" && <PublicMark />}
      <OfflineMark id={id} listed={entry} />
    </>
  );
}

function Mark({ icon, name }: { icon: string; name: string }): JSX.Element {
  return (
    <span class="mark" role="img" aria-label={name} title={name}>
      <Icon name={icon} class="s" />
    </span>
  );
}
