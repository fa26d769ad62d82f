/** The "Clean up storage" page, which shows what's using storage and moves selected files to the trash. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { call } from "../../lib/api.ts";
import { errorText } from "../../lib/errors.ts";
import { listed, size } from "../../lib/format.ts";
import { type Message, msg, plural, t, translate } from "../../lib/language.ts";
import { useFresh } from "../../lib/loading.ts";
import { withoutMarks } from "../../lib/marks.ts";
import { address } from "../../lib/router.ts";
import { Empty, Shown } from "../../ui/answers.tsx";
import { ask, toast } from "../../ui/dialogs.tsx";
import { useWork } from "../../ui/forms.ts";
import { Link } from "../../ui/link.tsx";
import { Icon } from "../../ui/parts.tsx";
import { rich } from "../../ui/rich.tsx";
import { forEach, reads, reportTrashed, withMotions } from "../files/index.ts";
import { deletedOf, extrasOf, keptOf, lastInFolders } from "./duplicates.ts";
import { type Deletable, type Groups, type ListName, UNREAD, withNextPage } from "./reading.ts";
import { DuplicateRows, FileRows } from "./rows.tsx";

const LISTS: Record<ListName, { tab: Message; empty: Message }> = {
  largest: { tab: msg("Large files"), empty: msg("No files are using your storage.") },
  videos: { tab: msg("Videos"), empty: msg("You don't have any videos.") },
  copies: { tab: msg("Duplicates"), empty: msg("No duplicates found.") },
};

/** The selected files in each list. Leaving the page clears them, unless the user is previewing a file. */
const pickedByList = signal<{ [List in ListName]?: ReadonlySet<string> }>({});

/** The link to this page from the Storage page. */
export function CleanupLink(): JSX.Element {
  return (
    <div class="buttons">
      <Link class="button" href="/storage/largest">
        <Icon name="search" />
        {t("Clean up storage")}
      </Link>
    </div>
  );
}

export function CleanupPage(): JSX.Element {
  const names = Object.keys(LISTS) as ListName[];
  const list = names.find((name) => name === address.value.parts[0]) ?? "largest";
  useEffect(() => () => {
    if (address.peek().place !== "preview") pickedByList.value = {};
  }, []);
  return (
    <div class="cleanup">
      <div class="label-row">
        <Link class="button plain" href="/storage" aria-label={t("Back to Storage")}>
          <Icon name="back" class="turns" />
        </Link>
        <h1 class="title">{t("Clean up storage")}</h1>
      </div>
      <div class="buttons">
        {names.map((name) => (
          <Link
            key={name}
            class="button plain"
            href={`/storage/${name}`}
            aria-current={name === list ? "page" : undefined}
          >
            {translate(LISTS[name].tab)}
          </Link>
        ))}
      </div>
      <TrashHint />
      <FileList key={list} list={list} />
    </div>
  );
}

/** Explain that deleting files doesn't free any storage until the trash is emptied. */
function TrashHint(): JSX.Element {
  const usage = useFresh(() => call("StorageService/GetStorageUsage", {}));
  useAfterChanges(usage.reload);
  return (
    <p class="hint">
      {rich(msg("Deleted files use storage until you empty <link>the trash ({size})</link>."), {
        size: usage.data ? size(usage.data.trashBytes) : "…",
        link: (text) => <Link href="/trash">{text}</Link>,
      })}
    </p>
  );
}

function FileList({ list }: { list: ListName }): JSX.Element {
  const shownCount = useRef(0);
  const loaded = useFresh(async () => {
    // A reload keeps as many rows as "Show more" has added.
    let read = await withNextPage(list, UNREAD);
    while (read.nextPageToken && read.groups.length < shownCount.current) read = await withNextPage(list, read);
    return read;
  });
  shownCount.current = loaded.data?.groups.length ?? 0;
  useAfterChanges(loaded.reload);
  const work = useWork();
  const { groups, nextPageToken } = loaded.data ?? UNREAD;
  const isOfCopies = list === "copies";

  const picked = pickedByList.value[list] ?? new Set<string>();
  const pick = (ids: string[]) => pickedByList.value = { ...pickedByList.value, [list]: new Set(ids) };
  const toggle = (id: string) => pick(picked.has(id) ? [...picked].filter((one) => one !== id) : [...picked, id]);
  const chosen = isOfCopies
    ? groups.flatMap((group) => deletedOf(group, picked))
    : groups.flat().filter(({ id }) => picked.has(id));
  const extras = groups.flatMap(extrasOf);

  const trashOne = (file: Deletable) => {
    // Pass the version so that the file isn't deleted if someone has overwritten it since it was listed.
    if (!isOfCopies) return call("FileService/DeleteFile", { fileId: file.id, expectedVersion: file.version });
    // The server checks that the kept copy still exists, because it may have been deleted in another tab.
    const kept = keptOf(groups.find((group) => group.includes(file))!, picked);
    return call("StorageService/TrashDuplicate", { fileId: file.id, keptFileId: kept.id });
  };
  const trashChosen = () =>
    work.run(async () => {
      if (!await mayEmptyFolders(chosen)) return;
      const outcome = await forEach(chosen, trashOne);
      pick([]);
      loaded.set(without({ groups, nextPageToken }, outcome.done, isOfCopies ? 2 : 1));
      await reportTrashed({ ...outcome, done: withMotions(outcome.done) });
    });
  const showMore = () =>
    work.run(() => withNextPage(list, { groups, nextPageToken }).then(loaded.set, (error) => toast(errorText(error))));

  const Rows = isOfCopies ? DuplicateRows : FileRows;
  return (
    <Shown of={loaded}>
      {() => (
        <>
          {extras.length > 0 && (
            <div class="buttons">
              <button type="button" class="button" onClick={() => pick(extras.map(({ id }) => id))}>
                {t("Select extra copies")}
              </button>
            </div>
          )}
          <Rows groups={groups} picked={picked} toggle={toggle} />
          {!groups.length && (
            <Empty icon="storage">
              <h2>
                {translate(nextPageToken ? msg("No duplicates found among your larger files.") : LISTS[list].empty)}
              </h2>
            </Empty>
          )}
          {nextPageToken && (
            <div class="buttons">
              <button type="button" class="button" aria-disabled={work.isBusy} onClick={showMore}>
                {t("Show more")}
              </button>
            </div>
          )}
          {chosen.length > 0 && <ChosenBar chosen={chosen} end={() => pick([])} trash={trashChosen} />}
        </>
      )}
    </Shown>
  );
}

/**
 * Ask for confirmation if the deletion would leave any folders empty, and name those folders.
 *
 * A folder may contain duplicates on purpose, such as the documents for a visa application.
 */
async function mayEmptyFolders(deleted: Deletable[]): Promise<boolean> {
  const folders = lastInFolders(deleted).map(({ parent }) => withoutMarks(parent.names.join("/")));
  if (!folders.length) return true;
  return await ask({
    title: t(plural("This folder will be empty", "These {n} folders will be empty"), { n: folders.length }),
    text: listed(folders),
    button: t("Move copies to trash"),
  });
}

function ChosenBar({ chosen, end, trash }: { chosen: Deletable[]; end: () => void; trash: () => void }): JSX.Element {
  const freedBytes = chosen.reduce((sum, file) => sum + file.freedBytes, 0);
  return (
    <div class="picked" role="toolbar" aria-label={t("Selection")}>
      <button type="button" class="button plain end" aria-label={t("Clear selection")} onClick={end}>
        <Icon name="close" />
        <span class="only-small" aria-hidden="true">{chosen.length}</span>
      </button>
      <span class="count" role="status">{t(plural("{n} selected", "{n} selected"), { n: chosen.length })}</span>
      <button type="button" class="button plain" onClick={trash}>
        <Icon name="trash" />
        <span>{t("Move {size} to trash", { size: size(freedBytes) })}</span>
      </button>
    </div>
  );
}

/**
 * Remove deleted files from the list without waiting for a reload.
 *
 * Groups that are left with fewer than `minCount` files are removed too.
 */
function without({ groups, nextPageToken }: Groups, deleted: Deletable[], minCount: number): Groups {
  const left = groups.map((group) => group.filter((file) => !deleted.includes(file)));
  return { groups: left.filter((group) => group.length >= minCount), nextPageToken };
}

/** Reload after each deletion or undo, both of which increment `reads`. */
function useAfterChanges(reload: () => unknown): void {
  const firstRead = useRef(reads.value);
  useEffect(() => void (reads.value !== firstRead.current && reload()), [reads.value]);
}
