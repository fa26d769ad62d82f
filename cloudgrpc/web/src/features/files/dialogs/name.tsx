/** Ask for the name of a file or folder. */
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { t } from "../../../lib/language.ts";
import { openDialog } from "../../../ui/dialogs.tsx";
import { submitHandler, useAsyncAction } from "../../../ui/forms.ts";
import { FieldError } from "../../../ui/parts.tsx";

interface NamePrompt<T> {
  title: string;
  button: string;
  name?: string;
  /** Called with the entered name. If it fails, the dialog stays open and shows the error. */
  use: (name: string) => Promise<T>;
}

/** Ask for a name, and return the result of `use`, or undefined if the user cancels. */
export function askForName<T>(question: NamePrompt<T>): Promise<T | undefined> {
  return openDialog<T>((close) => <NameForm {...question} close={close} />);
}

/** Select the name without its file extension, so that typing keeps the extension. */
export function selectStem(input: HTMLInputElement | null, isFolder = false): void {
  const dot = input?.value.lastIndexOf(".") ?? 0;
  input?.focus();
  input?.setSelectionRange(0, dot > 0 && !isFolder ? dot : input.value.length);
}

function NameForm<T>(
  { title, button, name = "", use, close }: NamePrompt<T> & { close: (result?: T) => void },
): JSX.Element {
  const work = useAsyncAction();
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => void (input.current?.value === name && selectStem(input.current)), []);
  return (
    <form onSubmit={submitHandler((fields) => work.run(async () => close(await use(fields.name.trim()))))}>
      <header>
        <h2>{title}</h2>
      </header>
      <div class="body">
        <div class="field">
          <label for="new-name">{t("Name")}</label>
          <input
            ref={input}
            class="input"
            id="new-name"
            name="name"
            defaultValue={name}
            autocomplete="off"
            required
            aria-invalid={!!work.error}
            aria-describedby="new-name-error"
          />
          <FieldError id="new-name-error" error={work.error} />
        </div>
      </div>
      <footer>
        <button type="button" class="button" onClick={() => close()}>{t("Cancel")}</button>
        <button type="submit" class="button main" aria-disabled={work.isBusy}>{button}</button>
      </footer>
    </form>
  );
}
