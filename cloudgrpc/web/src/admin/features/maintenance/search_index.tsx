/** The progress of content search, and the admin's agreement to download existing files for it. */
import type { JSX } from "preact";
import { formatCommand } from "../../../lib/commands.ts";
import { size } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { GetSearchIndexResponse } from "../../../lib/rpc_types.ts";
import { call, num } from "../../lib/api.ts";
import { formatCount } from "../../lib/texts.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { ActionButton, confirmAction } from "../../ui/confirmations.tsx";
import { Item } from "../../ui/parts.tsx";

// The server reads every drive's rows to count the files.
const REFRESH_MS = 20_000;

/** With `onlyWaiting`, the item is cheap to load, and only appears if files are waiting for the admin. */
export function SearchIndexItem({ onlyWaiting = false }: { onlyWaiting?: boolean }): JSX.Element | null {
  // A failed request leaves the last figures in place. The console reports a lost connection itself.
  const { data: progress, reload: refresh } = useLoaded(() => call("GetSearchIndex", { onlyWaiting }), "", {
    pollMs: ({ data }) => num(data?.pendingFiles) || (data?.hasOcr && num(data.waitingScans)) ? REFRESH_MS : 0,
  });

  const waitingBytes = num(progress?.waitingBytes);
  if (!progress || (onlyWaiting && !waitingBytes)) return null;
  const counts = progress.isEnabled
    ? t("Files read: {read}. Still to read: {pending}.", {
      read: formatCount(progress.readFiles),
      pending: formatCount(progress.pendingFiles),
    })
    : t("Turned off in the server's configuration.");
  const waiting = t("Some existing files can't be found by their contents until the server downloads them ({size}).", {
    size: size(waitingBytes),
  });
  const item = (
    <Item
      icon="search"
      title={t("Content search")}
      text={onlyWaiting
        ? waiting
        : [counts, waitingBytes && waiting, describeScans(progress)].filter(Boolean).join(" ")}
    >
      {waitingBytes > 0 && (
        <ActionButton
          name={t("Read existing files")}
          run={() => startDownloads(waitingBytes, refresh)}
        />
      )}
    </Item>
  );
  return onlyWaiting ? <ul class="items">{item}</ul> : item;
}

function describeScans({ hasOcr, waitingScans }: GetSearchIndexResponse): string {
  if (!num(waitingScans)) return "";
  const waiting = t("Scans waiting to be read: {count}.", { count: formatCount(waitingScans) });
  const advice = t(
    "Scans can only be found by name until tesseract is installed with French and English. To find out how, run: {command}",
    { command: formatCommand("doctor") },
  );
  return hasOcr ? waiting : `${waiting} ${advice}`;
}

function startDownloads(waitingBytes: number, refresh: () => Promise<void>): Promise<unknown> {
  return confirmAction({
    title: t("Download up to {size}?", { size: size(waitingBytes) }),
    lines: [
      t("The server will download each document once, and part of each photo, from remote nodes or object stores, which may cost you or their hosts money."),
    ],
    button: t("Read existing files"),
    submit: async () => {
      await call("StartSearchDownloads", {});
      await refresh();
    },
  });
}
