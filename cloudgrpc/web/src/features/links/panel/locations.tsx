/** The option to hide photo locations, and the files that a link withholds because of it. */
import type { JSX } from "preact";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { plural, t } from "../../../lib/language.ts";
import { SharedItem } from "./item.ts";

interface Props {
  item: SharedItem;
  isChecked: boolean;
  change: (value: boolean) => void;
}

function mayHavePhotos({ photos, withheld }: SharedItem): boolean {
  const { data, error } = photos.state.value;
  return !!(error || data?.hasPhotos || withheld.state.value.data?.withheldCount);
}

export function HideLocation({ item, isChecked, change }: Props): JSX.Element | null {
  if (!mayHavePhotos(item)) return null;
  return (
    <label class="check">
      <input type="checkbox" defaultChecked={isChecked} onChange={(e) => change(e.currentTarget.checked)} />
      {t("Hide photo locations")}
    </label>
  );
}

export function WithheldFiles({ item }: { item: SharedItem }): JSX.Element | null {
  if (!mayHavePhotos(item)) return null;
  const { data, error } = item.withheld.state.value;
  const { withheldNames = [], withheldCount: n = 0, isPartlyChecked = !!error } = data ?? {};
  const names = withheldNames.map(withoutMarks).join(", ") + (n > withheldNames.length ? "…" : "");
  return (
    <div role="status">
      {n > 0 && (
        <details>
          <summary>{t(plural("{n} file can't be downloaded", "{n} files can't be downloaded"), { n })}</summary>
          <p class="hint">{t("The location can't be removed from {names}.", { names })}</p>
        </details>
      )}
      {isPartlyChecked && (
        <p class="hint">
          {t("Not all files were checked. Visitors can't download a file if its location can't be removed.")}
        </p>
      )}
    </div>
  );
}
