/** The link for people who already have access. It only contains the item's ID, so it grants and reveals nothing. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { copyText } from "../../../lib/clipboard.ts";
import { t } from "../../../lib/language.ts";
import { startupData } from "../../../lib/session.ts";
import { LOCK } from "../../../ui/later_icons.ts";
import type { Shareable } from "../links.ts";
import { RowText, Tile } from "./rows.tsx";
import { toast } from "../../../ui/dialogs.tsx";

export function MembersLink({ file }: { file: Shareable }): JSX.Element {
  const [isCopied, setCopied] = useState<boolean>();
  const url = getUrl(file);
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

/** `show` opens the Share panel if the browser blocks copying. */
export async function copyMembersLink(file: Shareable, show: () => void): Promise<void> {
  if (await copyText(getUrl(file))) toast(t("Link for members copied"));
  else show();
}

function getUrl({ fileId, isFolder }: Shareable): string {
  return (startupData.remoteUrl ?? location.origin) + (isFolder ? `/files?id=${fileId}` : `/preview/${fileId}`);
}
