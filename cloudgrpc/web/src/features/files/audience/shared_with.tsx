/** The line that says who else can open a folder, so that adding files to it needs no question. */
import type { JSX } from "preact";
import { formatList } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { Audience } from "../../../lib/rpc_types.ts";
import { Icon } from "../../../ui/parts.tsx";
import { hasReaders, listReaders } from "./readers.ts";

export function SharedWith({ audience }: { audience: Audience | undefined }): JSX.Element | null {
  if (!hasReaders(audience)) return null;
  return (
    <p class="hint shared-with">
      <Icon name={audience?.publicLinks ? "link" : "people"} class="s" />
      {/* Translators: {who} is a list such as “3 other people and anyone with a public link”. */}
      {t("Shared with {who}", { who: formatList(listReaders(audience)) })}
    </p>
  );
}
