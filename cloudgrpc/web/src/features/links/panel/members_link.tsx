/** The link for people who already have access. It only contains the item's ID, so it grants and reveals nothing. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { copyText } from "../../../lib/clipboard.ts";
import { t } from "../../../lib/language.ts";
import { LOCK } from "../../../ui/later_icons.ts";
import type { Shareable } from "../links.ts";
import { RowText, Tile } from "./rows.tsx";

export function MembersLink({ file: { fileId, isFolder } }: { file: Shareable }): JSX.Element {
  const [isCopied, setCopied] = useState<boolean>();
  const url = location.origin + (isFolder ? `/files?id=${fileId}` : `/preview/${fileId}`);
  const title = t(isCopied ? "Link for members copied" : "Copy link for members");
  return (
    <li>
      <button type="button" class="entry action" aria-live="polite" onClick={() => copyText(url).then(setCopied)}>
        <Tile icon={isCopied ? "check" : LOCK} look="clear" />
        <RowText title={title} status={t("Doesn't give anyone else access")} />
      </button>
      {isCopied === false && <input class="input link-address" readOnly value={url} aria-label={title} />}
    </li>
  );
}
