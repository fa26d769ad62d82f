/** Show a message and a way to reload after a bug, instead of a blank page or a button that does nothing. */
import { signal } from "@preact/signals";
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useErrorBoundary } from "preact/hooks";
import { t } from "../lib/language.ts";

// Other errors, such as failed and cancelled requests, are expected.
const BUGS = [TypeError, RangeError, ReferenceError, SyntaxError];

const hasUncaughtBug = signal(false);

export function watchUncaughtErrors(): void {
  const record = (error: unknown) => void (hasUncaughtBug.value ||= BUGS.some((kind) => error instanceof kind));
  // Browser extensions throw errors too.
  addEventListener("error", ({ error, filename }) => filename.startsWith(location.origin) && record(error));
  addEventListener("unhandledrejection", ({ reason }) => record(reason));
}

export function UncaughtErrorNote(): JSX.Element | null {
  return hasUncaughtBug.value ? <ReloadNote /> : null;
}

/** Leave out a row or page that can't be shown, and keep what's around it. It's retried when `resetKey` changes. */
export function ErrorBoundary(
  { children, isWholeApp, resetKey }: { children: ComponentChildren; isWholeApp?: boolean; resetKey?: string },
): JSX.Element | null {
  const [error, reset] = useErrorBoundary((error) => {
    hasUncaughtBug.value = true;
    globalThis.reportError?.(error);
  });
  useEffect(() => void (error && reset()), [resetKey]);
  if (!error) return <>{children}</>;
  return isWholeApp
    ? (
      <main class="single">
        <ReloadNote />
      </main>
    )
    : null;
}

function ReloadNote(): JSX.Element {
  return (
    <div class="note warn cut-off" role="alert">
      <p>{t("Something went wrong.")}</p>
      <button type="button" class="button plain" onClick={() => location.reload()}>{t("Reload")}</button>
    </div>
  );
}
