/** Say once that the storage is nearly full, and again only after enough was free. */
import type { JSX } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { size } from "../../lib/format.ts";
import { address } from "../../lib/router.ts";
import { account, isSelling, storage } from "../../lib/session.ts";
import { Link } from "../../ui/link.tsx";
import { Icon, IconButton } from "../../ui/parts.tsx";
import { t } from "./words.ts";

const NEARLY_FULL = 0.9;

/** Return the warning, or "" while enough is free. */
export function shortage(): string {
  if (!storage.value) return "";
  const { keptBytes, quotaBytes } = storage.value;
  if (keptBytes < NEARLY_FULL * quotaBytes) return "";
  return keptBytes < quotaBytes
    ? t("Only {size} left. Uploads stop when it is full.", { size: size(quotaBytes - keptBytes) })
    : t("No storage is left. You can still download and delete.");
}

export function FullNote(): JSX.Element | null {
  const [, redraw] = useState({});
  const key = `nearly full ${account.value?.userId}`;
  const quota = String(storage.value?.quotaBytes);
  const text = shortage();
  const hasOwnNote = address.value.place === "storage";
  const dismiss = () => {
    localStorage.setItem(key, quota);
    redraw({});
  };
  useLayoutEffect(() => {
    if (!storage.value || !account.value) return;
    if (!text) localStorage.removeItem(key);
    else if (hasOwnNote) dismiss();
  }, [key, quota, text, hasOwnNote]);
  if (!text || !account.value || hasOwnNote || localStorage.getItem(key) === quota) return null;
  return (
    <div class="note warn">
      <Icon name="warning" />
      <p>{text}</p>
      <span class="buttons">
        <Link class="button" href={isSelling.value ? "/buy" : "/storage"} onClick={dismiss}>
          {t(isSelling.value ? "Buy storage" : "See what uses your storage")}
        </Link>
        <IconButton icon="close" name={t("Hide this note")} onClick={dismiss} />
      </span>
    </div>
  );
}
