/** The lists of what's kept on this device. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect } from "preact/hooks";
import { isConnectionError, isOnline } from "../../lib/api.ts";
import { shortDateTime, size } from "../../lib/format.ts";
import { t } from "../../lib/language.ts";
import type { Loaded } from "../../lib/loading.ts";
import { Link } from "../../ui/link.tsx";
import { Empty, Shown } from "../../ui/loading_states.tsx";
import { FileName, Icon, IconButton, KindIcon } from "../../ui/parts.tsx";
import { OfflineMark } from "../files/index.ts";
import { confirmRemoval, describeRequirement, HomeScreenHint } from "./dialog.tsx";
import { countMissingBytes, findMissing, listFiles, listParts, type OfflineItem, sumBytes } from "./items.ts";
import { isComplete, items, loadItems, storedKeys } from "./store.ts";
import { describeFailure, retryItem, statuses } from "./syncing.ts";
import { syncAll } from "./watching.ts";

export function OfflinePage(): JSX.Element {
  useEffect(() => void loadItems().then(syncAll), []);
  const parts = listParts(...items.value.flatMap(({ pending, copy }) => [pending, copy]));
  const storedBytes = sumBytes(parts) - sumBytes(findMissing(parts, storedKeys.value));
  return (
    <>
      <div class="head">
        <h1 class="title">{t("Available offline")}</h1>
      </div>
      <HomeScreenHint />
      {items.value.length
        ? (
          <>
            <p class="hint">{t("{size} on this device", { size: size(storedBytes) })}</p>
            <ul class="items">{items.value.map((item) => <ItemRow key={item.id} item={item} />)}</ul>
          </>
        )
        : (
          <Empty icon="on-device">
            <p>{describeRequirement() || t("Choose “Available offline” in the menu of a file, folder or album.")}</p>
          </Empty>
        )}
    </>
  );
}

interface FallbackProps<T> {
  of: Loaded<T>;
  place: "shared" | "albums";
  children: (data: T) => ComponentChildren;
}

/** Like `Shown`, but lists the shared items or albums on this device if the server's list can't be reached. */
export function ShownOrKept<T>({ of, place, children }: FallbackProps<T>): JSX.Element {
  const isUnreachable = of.data === undefined && (!isOnline.value || isConnectionError(of.error));
  const kept = isUnreachable ? items.value.filter((item) => findPlace(item) === place) : [];
  if (!kept.length) return <Shown of={of}>{children}</Shown>;
  return <ul class="items">{kept.map((item) => <ItemRow key={item.id} item={item} />)}</ul>;
}

function findPlace({ kind, copy, pending }: OfflineItem): string {
  if (kind === "album") return "albums";
  const parent = kind === "folder" ? (copy ?? pending)?.lists[0] : listFiles(copy, pending)[0]?.entry.parent;
  return parent?.permission === "own" ? "files" : "shared";
}

function ItemRow({ item }: { item: OfflineItem }): JSX.Element {
  const { id, name, kind, copy, pending, isUnavailable } = item;
  const { percent, error } = statuses.value[id] ?? {};
  const updateBytes = pending?.waiting?.length ? countMissingBytes(listFiles(pending), storedKeys.value) : 0;
  const canUpdate = !!updateBytes && isOnline.value && !isUnavailable;
  const hasFailed = !!error && isOnline.value && !isUnavailable;
  const summary = isUnavailable
    ? t("Temporarily unavailable. Your copy is still saved.")
    : copy && isComplete(item)
    ? `${size(sumBytes(listParts(copy)))} · ${shortDateTime(new Date(copy.checkedAt))}`
    : copy?.files.some(({ checkedAt }) => checkedAt)
    ? t("Your copy is out of date.")
    : t("Not fully downloaded");
  return (
    <li>
      {kind === "album" ? <Icon name="album" class="kind picture" /> : <KindIcon kind={kind} />}
      <Link href={(copy ?? pending)!.href}>
        <b class="label-row">
          <FileName name={name} isFolder={kind === "folder" || kind === "album"} />
        </b>
        <small>
          <OfflineMark id={id} />
          {percent === undefined ? summary : t("Downloading… {percent}%", { percent })}
        </small>
        {hasFailed && <small role="alert">{describeFailure(error)}</small>}
      </Link>
      {hasFailed && (
        <button type="button" class="button" onClick={() => retryItem(id, { isAgreed: false })}>
          {t("Try again")}
        </button>
      )}
      {canUpdate && percent === undefined && (
        <button
          type="button"
          class="button"
          onClick={() => retryItem(id, { isAgreed: true })}
        >
          {t("Update ({size})", { size: size(updateBytes) })}
        </button>
      )}
      <IconButton icon="close" name={`${t("Remove")}: ${name}`} onClick={() => confirmRemoval(item)} />
    </li>
  );
}
