/** Warn before a rename removes or changes a file extension. */
import { t } from "../../../lib/language.ts";
import { openDialog } from "../../../ui/dialogs.tsx";
import { submitHandler } from "../../../ui/forms.ts";

/** Confirm a change of file extension. Return the name to use, or undefined if the user presses Escape. */
export async function confirmExtension(name: string, ending: string): Promise<string | undefined> {
  return await openDialog<string>((close) => (
    <form onSubmit={submitHandler(() => close(name + ending))}>
      <header>
        <h2>{t("Keep the “{ending}” file extension?", { ending })}</h2>
      </header>
      <div class="body">
        <p>{t("Without it, phones and computers may not be able to open this file.")}</p>
      </div>
      <footer>
        <button type="button" class="button" onClick={() => close(name)}>{t("Rename anyway")}</button>
        <button type="submit" class="button main" autofocus>{t("Keep {ending}", { ending })}</button>
      </footer>
    </form>
  ));
}
