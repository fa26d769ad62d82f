/** The page that lists what's kept on this device. */
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { isOnline } from "../../lib/api.ts";
import { shortDateTime, size } from "../../lib/format.ts";
import { t } from "../../lib/language.ts";
import { Link } from "../../ui/link.tsx";
import { Empty } from "../../ui/loading_states.tsx";
import { FileName, Icon, IconButton, KindIcon } from "../../ui/parts.tsx";
import { OfflineMark } from "../files/index.ts";
import { confirmRemoval, describeRequirement } from "./dialog.tsx";
import { findMissing, listParts, type OfflineItem, sumBytes } from "./items.ts";
import { isComplete, items, loadItems, storedKeys } from "./store.ts";
import { describeFailure, statuses, syncItem } from "./syncing.ts";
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

function ItemRow({ item }: { item: OfflineItem }): JSX.Element {
  const { id, name, kind, copy, pending, isUnavailable } = item;
  const { percent, updateBytes, error } = statuses.value[id] ?? {};
  const hasFailed = !!error && isOnline.value && !isUnavailable;
  const summary = isUnavailable
    ? t("Temporarily unavailable. Your copy is still saved.")
    : copy && isComplete(item)
    ? `${size(sumBytes(listParts(copy)))} · ${shortDateTime(new Date(copy.checkedAt))}`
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
      {(hasFailed || !!updateBytes) && (
        <button
          type="button"
          class="button"
          onClick={() => syncItem(id, { isAgreed: !!updateBytes })}
        >
          {updateBytes ? t("Update ({size})", { size: size(updateBytes) }) : t("Try again")}
        </button>
      )}
      <IconButton icon="close" name={`${t("Remove")}: ${name}`} onClick={() => confirmRemoval(item)} />
    </li>
  );
}
