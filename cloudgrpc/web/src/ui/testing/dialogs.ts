/** Answer the web app's dialogs in a test, and read its toast. */
import { Dialogs, Toasts } from "../dialogs.tsx";
import { settle } from "../../lib/testing/browser.ts";

/** Wait for `action`, closing its dialogs with `answers` in order. Any further ones are cancelled. */
export async function answerDialogs<T>(action: Promise<T>, ...answers: unknown[]): Promise<T> {
  let isDone = false;
  action.catch(() => {}).finally(() => isDone = true);
  while (!isDone) {
    await settle();
    for (const dialog of Dialogs().props.children) dialog.props.close(answers.shift());
  }
  return action;
}

export function getToastText(): string {
  return Toasts().props.children?.props.children[0].props.children ?? "";
}

export function pressUndo(): void {
  Toasts().props.children.props.children[1].props.onClick();
}

/** Wait for a dialog and close it. Return its props, so that a test can submit a console dialog or leave it cancelled. */
export async function takeDialogProps<Props>(): Promise<Props> {
  while (!Dialogs().props.children.length) await settle();
  const { element, close } = Dialogs().props.children.at(-1).props;
  close();
  return element.props;
}
