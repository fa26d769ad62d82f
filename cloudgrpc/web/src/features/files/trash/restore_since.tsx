/** Restore everything, or what was deleted since a moment. */
import type { JSX } from "preact";
import { call } from "../../../lib/api.ts";
import { localInput } from "../../../lib/format.ts";
import { openDialog, toast } from "../../../ui/dialogs.tsx";
import { submitted } from "../../../ui/forms.ts";
import { t } from "./words.ts";

/** `lastAt`: the last deletion, whose day is suggested. `change` runs the request. */
export function RestoreSince(
  { lastAt, change }: { lastAt: string; change: (action: () => Promise<unknown>) => void },
): JSX.Element {
  const open = async () => {
    const since = await askSince(new Date(lastAt).setHours(0, 0, 0, 0));
    if (since) change(() => restoreSince(since));
  };
  return <button type="button" class="button plain" onClick={open}>{t("Restore all since…")}</button>;
}

/** Without a moment, restore everything. `keyId`: only what this key deleted. */
export async function restoreSince(since = new Date(0).toISOString(), keyId = ""): Promise<void> {
  const { restored = 0, displaced, failed } = await call("HistoryService/RestoreSince", { since, keyId });
  const sentences = [
    restored || failed ? t("Restored: {n}.", { n: restored }) : t("Nothing was deleted since then."),
    displaced && t("With another name or folder: {n}.", { n: displaced }),
    failed && t("Left in the trash, as the path is too long: {n}.", { n: failed }),
  ];
  toast(sentences.filter(Boolean).join(" "));
}

function askSince(suggestedMs: number): Promise<string | undefined> {
  return openDialog<string>((close) => (
    <form onSubmit={submitted(({ since }) => close(new Date(since).toISOString()))}>
      <header>
        <h2>{t("Restore what was deleted")}</h2>
      </header>
      <div class="body">
        <div class="field">
          <label for="since">{t("Deleted since")}</label>
          <input
            class="input"
            id="since"
            name="since"
            type="datetime-local"
            required
            min="2000-01-01T00:00"
            max="9999-01-01T00:00"
            defaultValue={localInput(suggestedMs)}
            aria-describedby="since-hint"
          />
          <p class="hint" id="since-hint">
            {t("Everything returns to its folder. Nothing is overwritten: a name that is taken gets a number.")}
          </p>
        </div>
      </div>
      <footer>
        <button type="button" class="button" onClick={() => close()}>{t("Cancel")}</button>
        <button type="submit" class="button main">{t("Restore")}</button>
      </footer>
    </form>
  ));
}
