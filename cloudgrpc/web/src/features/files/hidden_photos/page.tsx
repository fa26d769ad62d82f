/** The only page that lists the items hidden from Photos. */
import type { JSX } from "preact";
import { call } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { t } from "../../../lib/language.ts";
import { Empty } from "../../../ui/loading_states.tsx";
import { toast } from "../../../ui/dialogs.tsx";
import { listing, refresh } from "../browse/listing.ts";
import { Found } from "../browse/search.tsx";

export function HiddenPage(): JSX.Element {
  const nothing = (
    <Empty icon="hidden">
      <h2>{t("No hidden items")}</h2>
      <p>{t("To hide a photo or folder, choose “Hide from Photos”.")}</p>
    </Empty>
  );
  return (
    <Found name={t("Hidden from Photos")} empty={nothing}>
      <p class="hint">
        {t(
          "Hidden items aren't locked. They're still visible in Files, albums and apps, and to anyone you share them with.",
        )}
      </p>
      <label class="check">
        <input
          type="checkbox"
          checked={!!listing.value.hidesScreenshots}
          onChange={(event) => hideScreenshots(event.currentTarget.checked)}
        />
        {t("Hide all screenshots")}
      </label>
    </Found>
  );
}

async function hideScreenshots(isHidden: boolean): Promise<void> {
  listing.value = { ...listing.value, hidesScreenshots: isHidden };
  try {
    await call("FileService/SetScreenshotsHidden", { isHidden });
  } catch (error) {
    listing.value = { ...listing.value, hidesScreenshots: !isHidden };
    toast(errorText(error));
  }
  await refresh();
}
