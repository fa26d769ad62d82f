/** The note that asks for files again whose uploads were cut off. */
import type { JSX } from "preact";
import { Icon } from "../../../ui/parts.tsx";
import { t } from "../words.ts";
import { continueCutOff, cutOff, dropCutOff, namesOf } from "./cut_off.ts";

const MAX_NAMES = 3;

export function CutOffNote(): JSX.Element | null {
  const uploads = cutOff.value;
  if (!uploads.length) return null;
  const names = namesOf(uploads);
  return (
    <div class="note">
      <Icon name="upload" />
      <p>
        {t("{n} uploads were cut off. Choose the same files again, and they continue where they stopped.", {
          n: uploads.length,
        })} <span class="quiet">{names.slice(0, MAX_NAMES).join(", ")}{names.length > MAX_NAMES && " …"}</span>
      </p>
      <button type="button" class="button" onClick={continueCutOff}>{t("Choose files")}</button>
      <button type="button" class="button plain" aria-label={t("Remove")} onClick={dropCutOff}>
        <Icon name="close" />
      </button>
    </div>
  );
}
