/** The trash page, for restoring deleted files or deleting them permanently. */
import type { JSX } from "preact";
import { useMemo, useRef, useState } from "preact/hooks";
import { call, type Responses } from "../../../lib/api.ts";
import { inBatches } from "../../../lib/batches.ts";
import { sortByName } from "../../../lib/collation.ts";
import { errorText } from "../../../lib/errors.ts";
import { daysBetween, daysLeft, size } from "../../../lib/format.ts";
import { fileKind } from "../../../lib/kinds.ts";
import { plural, t } from "../../../lib/language.ts";
import { useFresh } from "../../../lib/loading.ts";
import { lossText } from "../../../lib/losses.ts";
import { address } from "../../../lib/router.ts";
import type { Loss } from "../../../lib/rpc_types.ts";
import { refreshStorage, serverNow, storage } from "../../../lib/session.ts";
import { Empty, Shown } from "../../../ui/loading_states.tsx";
import { confirmAction, toast } from "../../../ui/dialogs.tsx";
import { useAsyncAction } from "../../../ui/forms.ts";
import { FileName, Icon, IconButton, KindIcon } from "../../../ui/parts.tsx";
import { reportOutcome, runForEach } from "../actions/bulk_operations.ts";
import { confirmAccessChange } from "../audience/access_change.tsx";
import { addToSelection, extendSelection, NO_SELECTION, toggleSelection } from "../browse/selection.ts";
import { pictureUrl } from "../entries.ts";
import { restoreSince } from "./restore_since.ts";
import { showRewind } from "./rewind.tsx";

type TrashedEntry = NonNullable<Responses["HistoryService/ListTrash"]["entries"]>[number];

const PAGE = 200;
const IDS_PER_PREVIEW = 1000;
const CANCELLED = Symbol();

interface Trash {
  entries: TrashedEntry[];
  /** What emptying the trash would destroy. */
  loss: Loss;
  next: string;
  /** Whether the entries are what backup apps deleted or replaced, instead of the trash. */
  keptOnly: boolean;
}

/** Read at least `minCount` items, so that a reload keeps what "Show more" has added. */
async function readTrash(minCount: number, keptOnly: boolean): Promise<Trash> {
  // Read the change token first, so that it never covers an item that's missing from the list.
  const { losses: [loss] = [] } = await call("HistoryService/PreviewDeletion", { trash: true });
  let trash = await loadNextPage({ entries: [], loss, next: "", keptOnly });
  while (trash.next && trash.entries.length < minCount) trash = await loadNextPage(trash);
  return trash;
}

async function loadNextPage(trash: Trash): Promise<Trash> {
  const list = await call("HistoryService/ListTrash", {
    pageSize: PAGE,
    pageToken: trash.next,
    keptOnly: trash.keptOnly,
  });
  const read = { ...trash, entries: [...trash.entries, ...list.entries ?? []], next: list.nextPageToken ?? "" };
  return list.entries || !read.next ? read : loadNextPage(read); // a page may be empty
}

/** Users can restore what they deleted from a shared folder, but only the owner can delete it permanently. */
function isOwn({ ownerEmail }: TrashedEntry): boolean {
  return !ownerEmail;
}

export function TrashPage(): JSX.Element {
  const keptOnly = address.value.query.has("kept");
  return <TrashList key={keptOnly} keptOnly={keptOnly} />;
}

function TrashList({ keptOnly }: { keptOnly: boolean }): JSX.Element {
  const shownCount = useRef(0);
  const trash = useFresh(() => readTrash(shownCount.current, keptOnly), storage.value?.massDeletions.length);
  const work = useAsyncAction();
  const entries = trash.data?.entries ?? [];
  shownCount.current = entries.length;
  const change: Change = (action) =>
    work.run(async () => {
      const result = await action().catch((error) => toast(errorText(error)));
      if (result === CANCELLED) return;
      await trash.reload();
      refreshStorage();
    });
  const empty = async () => {
    const { loss } = trash.data!;
    const keptText = loss.keptItems && t(
      plural(
        "{n} item that backup apps deleted or replaced will also be permanently deleted.",
        "{n} items that backup apps deleted or replaced will also be permanently deleted.",
      ),
      { n: loss.keptItems },
    );
    const text = [lossText([loss]), keptText].filter(Boolean).join(" ");
    if (!await confirmAction({ title: t("Empty trash?"), text, button: t("Empty trash") })) return;
    change(async () => {
      const { bytes } = await call("HistoryService/EmptyTrash", { ifMatch: loss.changeToken });
      toast(t("Freed up {size}.", { size: size(bytes) }));
    });
  };
  const restoreAll = async () => {
    // With no IDs, the preview covers the trash.
    const ids = keptOnly ? (await readAll()).map(({ fileId = "" }) => fileId).slice(0, IDS_PER_PREVIEW) : [];
    return await confirmAccessChange("restore", ids) ? restoreSince(undefined, "", keptOnly) : CANCELLED;
  };
  const keptCount = trash.data?.loss.keptItems ?? 0;
  const showMore = () => work.run(async () => trash.set(await loadNextPage(trash.data!)));
  const readAll = async () => {
    let read = trash.data!;
    while (read.next) read = await loadNextPage(read);
    trash.set(read);
    return read.entries;
  };
  return (
    <>
      <div class="head">
        <h1 class="title">{keptOnly ? t("Deleted by backup apps") : t("Trash")}</h1>
        {entries.length > 0 && (
          <div class="buttons">
            <button type="button" class="button" onClick={() => change(restoreAll)}>{t("Restore all")}</button>
            {!keptOnly && (entries.some(isOwn) || !!trash.data?.next) && (
              <button type="button" class="button bad" onClick={empty}>{t("Empty trash")}</button>
            )}
          </div>
        )}
      </div>
      {keptOnly && (
        <p>
          <a href="/trash">{t("Back to Trash")}</a>
        </p>
      )}
      {!keptOnly && keptCount > 0 && (
        <p>
          <a href="/trash?kept">{t("Deleted by backup apps")} ({keptCount})</a>
        </p>
      )}
      <Shown of={trash}>
        {({ loss, next }) =>
          entries.length
            ? (
              <>
                <p class="small quiet lead">
                  {t(
                    keptOnly
                      ? plural(
                        "Files that a backup app deletes or replaces are kept for up to {n} day, as long as you have enough unused storage. They only count towards your storage if you restore them.",
                        "Files that a backup app deletes or replaces are kept for up to {n} days, as long as you have enough unused storage. They only count towards your storage if you restore them.",
                      )
                      : plural(
                        "Deleted files are kept for {n} day and count towards your storage. They're using {size}.",
                        "Deleted files are kept for {n} days and count towards your storage. They're using {size}.",
                      ),
                    {
                      n: daysBetween(entries[0].deletedAt, entries[0].endsAt),
                      size: size(loss.bytes),
                    },
                  )}
                  {!entries.every(isOwn) &&
                    ` ${
                      t("Items you deleted from a shared folder count towards the owner's storage. Only the owner can delete them permanently.")
                    }`}
                </p>
                <Rows entries={entries} change={change} isWhole={!next} readAll={readAll} keptOnly={keptOnly} />
                {next && <button type="button" class="button" onClick={showMore}>{t("Show more")}</button>}
              </>
            )
            : (
              <Empty icon="trash">
                <h2>{keptOnly ? t("Nothing to restore") : t("Your trash is empty")}</h2>
              </Empty>
            )}
      </Shown>
    </>
  );
}

/** Run an action, then show the remaining items, unless the action returns CANCELLED. */
type Change = (action: () => Promise<unknown>) => void;

interface RowsProps {
  entries: TrashedEntry[];
  change: Change;
  isWhole: boolean;
  keptOnly: boolean;
  readAll: () => Promise<TrashedEntry[]>;
}

function Rows({ entries, change, isWhole, keptOnly, readAll }: RowsProps): JSX.Element {
  const [selection, select] = useState(NO_SELECTION);
  const shown = useMemo(() => sortByDayAndName(entries), [entries]);
  const ids = shown.map(({ fileId = "" }) => fileId);
  const picked = entries.filter(({ fileId = "" }) => selection.picked.has(fileId));
  const pick = (id: string, { shiftKey }: MouseEvent) =>
    select(shiftKey ? extendSelection(selection, ids, id) : toggleSelection(selection, id));
  const pickAll = () =>
    readAll().then(
      (all) => select(addToSelection(selection, all.map(({ fileId = "" }) => fileId), true)),
      (error) => toast(errorText(error)),
    );
  return (
    <div class="trash">
      <div class="between">
        <label class="check">
          <input
            type="checkbox"
            checked={isWhole && picked.length === ids.length}
            onChange={pickAll}
          />
          {t("Select all")}
        </label>
        {!keptOnly && (
          <button type="button" class="button plain" onClick={() => change(showRewind)}>{t("Rewind…")}</button>
        )}
      </div>
      {picked.length > 0 && (
        <div class="picked" role="toolbar" aria-label={t("Selection")}>
          <button
            type="button"
            class="button plain end"
            aria-label={t("Clear selection")}
            onClick={() => select(NO_SELECTION)}
          >
            <Icon name="close" />
            <span class="only-small" aria-hidden="true">{picked.length}</span>
          </button>
          <span class="count" role="status">{t(plural("{n} selected", "{n} selected"), { n: picked.length })}</span>
          <button type="button" class="button plain" onClick={() => change(() => restore(picked))}>
            <Icon name="restore" />
            <span>{t("Restore")}</span>
          </button>
          {picked.some(isOwn) && (
            <button
              type="button"
              class="button plain"
              onClick={() => change(() => deletePermanently(picked.filter(isOwn)))}
            >
              <Icon name="trash" />
              <span>{t("Delete permanently")}</span>
            </button>
          )}
        </div>
      )}
      <ul class="items">
        {shown.map((entry, at) => (
          <Row
            key={ids[at]}
            entry={entry}
            change={change}
            isPicked={selection.picked.has(ids[at])}
            pick={(event) => pick(ids[at], event)}
          />
        ))}
      </ul>
    </div>
  );
}

/** Sort by day of deletion, newest first, then by name as in a folder. */
function sortByDayAndName(entries: TrashedEntry[]): TrashedEntry[] {
  const getDeletionDay = ({ deletedAt = "" }: TrashedEntry) => new Date(deletedAt).setHours(0, 0, 0, 0);
  return sortByName(entries, ({ name }) => name).sort((one, other) => getDeletionDay(other) - getDeletionDay(one));
}

interface RowProps {
  entry: TrashedEntry;
  change: Change;
  isPicked: boolean;
  pick: (event: MouseEvent) => void;
}

function Row({ entry, change, isPicked, pick }: RowProps): JSX.Element {
  const { fileId: id = "", name = "", isFolder = false, path = "", endsAt, fileSize, ownerEmail } = entry;
  const days = Math.min(daysLeft(endsAt, serverNow()), daysLeft(endsAt, Date.parse(entry.deletedAt ?? "")));
  const kind = isFolder ? "folder" : fileKind(name);
  const [hasThumbnail, setThumbnail] = useState(!ownerEmail && ["picture", "video", "pdf"].includes(kind));
  return (
    <li>
      <label title={path}>
        <input type="checkbox" aria-label={t("Select {name}", { name })} checked={isPicked} onClick={pick} />
        <span class="look">
          <KindIcon kind={kind} />
          {hasThumbnail && (
            <img
              src={pictureUrl({ id, version: 0 }, "thumbnail")}
              alt=""
              loading="lazy"
              onError={() => setThumbnail(false)}
            />
          )}
        </span>
        <span>
          <span class="label-row">
            <FileName name={name} isFolder={isFolder} />
          </span>
          <small>
            {t(plural("{n} day left", "{n} days left"), { n: days })}
            {!isFolder && ` · ${size(fileSize)}`}
            {entry.isReplaced && ` · ${t("replaced")}`}
            {ownerEmail && ` · ${t("shared by {who}", { who: entry.ownerName || ownerEmail })}`}
          </small>
          {entry.isByRemovedAccount && <small class="author">{t("Deleted by a removed account")}</small>}
          {entry.deletedByEmail && (
            <small class="author" title={entry.deletedByEmail}>
              {t("Deleted by {who}", { who: entry.deletedByName || entry.deletedByEmail })}
            </small>
          )}
        </span>
      </label>
      <IconButton icon="restore" name={t("Restore")} onClick={() => change(() => restore([entry]))} />
      {!ownerEmail && (
        <IconButton
          icon="trash"
          class="only-wide"
          name={t("Permanently delete {name}", { name })}
          title={t("Delete permanently")}
          onClick={() => change(() => deletePermanently([entry]))}
        />
      )}
    </li>
  );
}

/** Restore the most recent deletion first, so that a folder is back before the files that were deleted from it. */
async function restore(entries: TrashedEntry[]): Promise<unknown> {
  const ids = entries.map(({ fileId = "" }) => fileId);
  if (ids.length && !await confirmAccessChange("restore", ids)) return CANCELLED;
  let folder = "";
  let displaced = 0;
  const isInRoot = (path: string) => path.lastIndexOf("/") === 0;
  const one = async ({ fileId, path: formerPath = "" }: TrashedEntry) => {
    const { path = "" } = await call("HistoryService/RestoreFile", { fileId, makeRoom: true, reveal: true });
    folder = path.split("/").at(-2) || t("Files");
    if (isInRoot(path) && !isInRoot(formerPath)) displaced++;
  };
  const outcome = await runForEach(entries, one, entries.some(({ isFolder }) => isFolder) ? 1 : undefined);
  const n = outcome.done.length;
  if (n !== 1) {
    const elsewhere = displaced
      ? ` ${t("Items restored with a different name or to a different folder: {n}.", { n: displaced })}`
      : "";
    await reportOutcome(outcome, t("Items restored: {n}.", { n }) + elsewhere);
  } else if (displaced) {
    await reportOutcome(
      outcome,
      t(
        "Restored to “{folder}” because the original folder no longer exists or was shared after this item was deleted.",
        { folder },
      ),
    );
  } else {
    await reportOutcome(outcome, t("Restored to “{folder}”.", { folder }));
  }
}

async function deletePermanently(entries: TrashedEntry[]): Promise<unknown> {
  const losses: Loss[] = [];
  for (const fileIds of inBatches(entries.map(({ fileId = "" }) => fileId), IDS_PER_PREVIEW)) {
    const preview = await call("HistoryService/PreviewDeletion", { fileIds });
    losses.push(...preview.losses ?? []);
  }
  const currentTokens = new Set(losses.map(({ changeToken }) => changeToken));
  if (entries.some(({ changeToken }) => !currentTokens.has(changeToken))) {
    return toast(t("The trash has changed, so nothing was deleted. Check the updated list."));
  }

  const title = entries.length === 1
    ? t("Permanently delete “{name}”?", { name: entries[0].name ?? "" })
    : t(plural("Permanently delete {n} item?", "Permanently delete {n} items?"), { n: entries.length });
  if (!await confirmAction({ title, text: lossText(losses), button: t("Delete permanently") })) return CANCELLED;
  const outcome = await runForEach(
    entries,
    ({ fileId, changeToken }) => call("FileService/DeleteFile", { fileId, permanent: true, ifMatch: changeToken }),
  );
  await reportOutcome(outcome, t("Items permanently deleted: {n}.", { n: outcome.done.length }));
}
