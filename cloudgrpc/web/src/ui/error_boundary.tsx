/** Show a message and a way to reload after a bug, instead of a blank page or a button that does nothing. */
import { signal } from "@preact/signals";
import type { ComponentChildren, JSX } from "preact";
import { useErrorBoundary } from "preact/hooks";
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

export function ErrorBoundary({ children }: { children: ComponentChildren }): JSX.Element {
  const [error] = useErrorBoundary((error) => globalThis.reportError?.(error));
  return error
    ? (
      <main class="single">
        <ReloadNote />
      </main>
    )
    : <>{children}</>;
}

function ReloadNote(): JSX.Element {
  return (
    <div class="note warn cut-off" role="alert">
      <p>{t("Something went wrong.")}</p>
      <button type="button" class="button plain" onClick={() => location.reload()}>{t("Reload")}</button>
    </div>
  );
}
