/** Loading, error and empty states. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { errorText } from "../lib/errors.ts";
import { t } from "../lib/language.ts";
import type { Loaded } from "../lib/loading.ts";
import { Icon } from "./parts.tsx";

const SKELETON_DELAY_MS = 400;

/** Render the data once it has loaded. Until then, show a skeleton after 400 ms, or the error with a retry button. */
export function Shown<T>({ of, children }: { of: Loaded<T>; children: (data: T) => ComponentChildren }): JSX.Element {
  if (of.data !== undefined) return <>{!!of.error && <RefreshError retry={of.reload} />}{children(of.data)}</>;
  return of.error ? <LoadError error={of.error} retry={of.reload} /> : <Waiting />;
}

export function RefreshError({ retry }: { retry: () => void }): JSX.Element {
  return (
    <div class="note cut-off" role="status">
      <p>{t("Couldn't refresh.")}</p>
      <button type="button" class="button plain" onClick={retry}>{t("Try again")}</button>
    </div>
  );
}

export function LoadError({ error, retry }: { error: unknown; retry: () => void }): JSX.Element {
  return (
    <div class="empty" role="alert">
      <Icon name="offline" />
      <h2>{t("Couldn't load this content")}</h2>
      <p>{errorText(error)}</p>
      <button type="button" class="button main" onClick={retry}>{t("Try again")}</button>
    </div>
  );
}

export function Empty({ icon, children }: { icon: string; children: ComponentChildren }): JSX.Element {
  return (
    <div class="empty">
      <Icon name={icon} />
      {children}
    </div>
  );
}

export function Waiting(): JSX.Element | null {
  const [isSlow, setSlow] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setSlow(true), SKELETON_DELAY_MS);
    return () => clearTimeout(timer);
  }, []);
  if (!isSlow) return null;
  return (
    <div class="stack loading" role="status">
      <span class="sr">{t("Loading")}</span>
      <span class="ghost a" />
      <span class="ghost b" />
      <span class="ghost" />
    </div>
  );
}
