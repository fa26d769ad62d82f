/** Dialogs and buttons that confirm a change, apply it and report the result. */
import type { ComponentChildren, JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { isError } from "../../lib/api.ts";
import { t } from "../../lib/language.ts";
import { openDialog, toast } from "../../ui/dialogs.tsx";
import { submitHandler, useAsyncAction } from "../../ui/forms.ts";
import { type Admin, currentAdmin } from "../lib/api.ts";
import { notifyChanged } from "../lib/live_updates.ts";
import { errorText } from "../lib/texts.ts";
import { Field } from "./fields.tsx";

export interface ConfirmOptions {
  title: string;
  /** Shown before everything else. */
  warning?: ComponentChildren;
  lines?: (string | false | undefined)[];
  fields?: ComponentChildren;
  /** The text that the admin must type to confirm an irreversible loss. */
  typed?: string;
  button: string;
  isLoss?: boolean;
  /** Apply the change. May return a message to show, or a function that opens the next dialog. */
  submit: (fields: Record<string, string>) => Promise<unknown>;
}

export function confirmAction(options: ConfirmOptions): Promise<unknown> {
  return openDialog((close) => <ConfirmDialog {...options} close={() => close()} />);
}

function ConfirmDialog(
  { title, warning, lines = [], fields, typed, button, isLoss, submit, close }: ConfirmOptions & { close: () => void },
): JSX.Element {
  const work = useAsyncAction();
  const [entered, setEntered] = useState("");
  const answer = async (given: Record<string, string>) => {
    const result = await submit(given).catch(showError).finally(notifyChanged);
    close();
    if (typeof result === "function") setTimeout(result); // wait until this dialog has restored focus
    else toast(typeof result === "string" ? result : t("Done"));
  };
  const form = useRef<HTMLFormElement>(null);
  const showError = (error: unknown) => {
    if (!form.current) toast(errorText(error)); // the dialog has already been closed
    throw error;
  };
  return (
    <form ref={form} onSubmit={submitHandler((given) => work.run(() => answer(given)))}>
      <header>
        <h2>{title}</h2>
      </header>
      <div class="body">
        {warning}
        {lines.map((line) => line && <p key={line}>{line}</p>)}
        {fields}
        {typed && (
          <Field
            label={t("Type {name} to continue", { name: typed })}
            onInput={(event) => setEntered(event.currentTarget.value.trim())}
          />
        )}
        <ErrorMessage error={work.error} />
        {isError(work.error, "gateway_unreachable") && <p>{t("The change may still have been applied.")}</p>}
      </div>
      <footer>
        <button type="button" class="button" onClick={close}>{t(work.isBusy ? "Close" : "Cancel")}</button>
        <button
          type="submit"
          class={isLoss ? "button bad" : "button main"}
          disabled={!!typed && entered !== typed}
          aria-disabled={work.isBusy}
        >
          {button}
        </button>
      </footer>
    </form>
  );
}

/** Show an informational dialog with a Close button. */
export function showInfoDialog(title: string, content: ComponentChildren): void {
  openDialog((close) => (
    <>
      <header>
        <h2>{title}</h2>
      </header>
      <div class="body">{content}</div>
      <footer>
        <button type="button" class="button" onClick={() => close()}>{t("Close")}</button>
      </footer>
    </>
  ));
}

export function ErrorMessage({ error }: { error: unknown }): JSX.Element | null {
  const message = useRef<HTMLParagraphElement>(null);
  // In a long dialog, the message would appear below the visible part.
  useLayoutEffect(() => {
    if (message.current?.closest("dialog")) message.current.scrollIntoView({ block: "center" });
  }, [error]);
  return error ? <p ref={message} class="error" role="alert">{errorText(error)}</p> : null;
}

const ROLES = ["view", "operate", "own"] as const;

interface ActionButtonProps {
  name: string;
  run: () => unknown;
  class?: string;
  needs?: Admin["role"];
}

/** A button that's only shown to admins with the required role. */
export function ActionButton(
  { name, run, class: extra = "", needs = "operate" }: ActionButtonProps,
): JSX.Element | null {
  const work = useAsyncAction();
  if (ROLES.indexOf(currentAdmin.value?.role ?? "view") < ROLES.indexOf(needs)) return null;
  const handleClick = async () => {
    try {
      await run();
    } catch (error) {
      toast(errorText(error));
    }
  };
  return (
    <button
      type="button"
      class={`button ${extra}`}
      aria-disabled={work.isBusy}
      onClick={() => work.run(handleClick)}
    >
      {name}
    </button>
  );
}
