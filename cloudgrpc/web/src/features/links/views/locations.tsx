/** The option to hide photo locations, and the files that a link withholds because of it. */
import type { JSX } from "preact";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { plural, t } from "../../../lib/language.ts";
import { Icon } from "../../../ui/parts.tsx";
import type { SharingPreview } from "../links.ts";

const MAX_NAMES_SHOWN = 3;

interface Props {
  isChecked: boolean;
  change: (value: boolean) => void;
}

export function HideLocation({ isChecked, change }: Props): JSX.Element {
  return (
    <label class="check">
      <input type="checkbox" defaultChecked={isChecked} onChange={(e) => change(e.currentTarget.checked)} />
      {t("Hide photo locations")}
    </label>
  );
}

/** Render this below the buttons. It loads late, and would otherwise push them down. */
export function WithheldFiles({ withheldNames = [], withheldCount = 0, isPartlyChecked }: SharingPreview): JSX.Element {
  const names = (from: number, to?: number) => withheldNames.slice(from, to).map(withoutMarks).join(", ");
  return (
    <div class="withheld" role="status">
      {withheldCount > 0 && (
        <div class="note warn">
          <Icon name="warning" />
          <div>
            <p>
              {t(
                plural(
                  "Visitors can't download {n} file, because it may contain a location that can't be removed:",
                  "Visitors can't download {n} files, because they may contain a location that can't be removed:",
                ),
                { n: withheldCount },
              )} <b>{names(0, MAX_NAMES_SHOWN)}</b>
            </p>
            {withheldCount > MAX_NAMES_SHOWN && (
              <details>
                <summary>{t("Show more")}</summary>
                <p>{names(MAX_NAMES_SHOWN)}{withheldCount > withheldNames.length && "…"}</p>
              </details>
            )}
          </div>
        </div>
      )}
      {isPartlyChecked && (
        <p class="hint">
          {t("Not all files were checked. Visitors can't download a file if its location can't be removed.")}
        </p>
      )}
    </div>
  );
}
