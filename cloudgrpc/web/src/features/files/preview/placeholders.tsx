/** Placeholders for files whose content isn't displayed. */
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { t } from "../../../lib/language.ts";
import { Icon, KindIcon } from "../../../ui/parts.tsx";
import { download } from "../actions/download.ts";
import { type Entry, pictureUrl } from "../entries.ts";

export function FilePlaceholder({ entry, children }: { entry: Entry; children: ComponentChildren }): JSX.Element {
  const [hasPreview, setPreview] = useState(entry.media?.hasPreview && entry.kind !== "picture");
  return (
    <div class="empty">
      {hasPreview
        ? <img src={pictureUrl(entry, "preview")} alt="" onError={() => setPreview(false)} />
        : <KindIcon kind={entry.kind} />}
      {children}
    </div>
  );
}

export function NoPreview({ entry, words }: { entry: Entry; words?: string }): JSX.Element {
  return (
    <FilePlaceholder entry={entry}>
      <p>{words ?? t("This type of file can't be previewed. Download it instead.")}</p>
      <button type="button" class="button main" onClick={() => download([entry])}>
        <Icon name="download" />
        {t("Download")}
      </button>
    </FilePlaceholder>
  );
}
