/** Deleted files: bring them back, or delete them permanently. */
import type { JSX } from "preact";
import { type Answers, call } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { daysBetween, daysLeft, size } from "../../../lib/format.ts";
import { kindOf } from "../../../lib/kinds.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { refreshStorage, serverNow } from "../../../lib/session.ts";
import { Empty, Shown } from "../../../ui/answers.tsx";
import { ask, toast } from "../../../ui/dialogs.tsx";
import { useWork } from "../../../ui/forms.ts";
import { FileName, Icon, KindIcon } from "../../../ui/parts.tsx";
import { RestoreSince } from "./restore_since.tsx";
import { t } from "./words.ts";

type Trashed = NonNullable<Answers["HistoryService/ListTrash"]["entries"]>[number];

const PAGE = 200;

interface Trash {
  entries: Trashed[];
  bytes: number;
  next: string;
}

async function readTrash(): Promise<Trash> {
  const [list, usage] = await Promise.all([
    call("HistoryService/ListTrash", { pageSize: PAGE }),
    call("StorageService/GetStorageUsage", {}),
  ]);
  return { entries: list.entries ?? [], bytes: Number(usage.trashBytes ?? 0), next: list.nextPageToken ?? "" };
}

export function TrashPage(): JSX.Element {
  const trash = useLoaded(readTrash);
  const work = useWork();
  const entries = trash.data?.entries ?? [];
  /** Do something, then show what is left. */
  const change = (action: () => Promise<unknown>) =>
    work.run(async () => {
      await action().catch((error) => toast(errorText(error)));
      await trash.reload();
      refreshStorage();
    });
  const empty = async () => {
    const isSure = await ask({
      title: t("Empty the trash?"),
      text: t("This cannot be undone."),
      button: t("Empty the trash"),
    });
    if (!isSure) return;
    change(async () => {
      const { bytes } = await call("HistoryService/EmptyTrash", {});
      toast(t("{size} are free again.", { size: size(bytes) }));
    });
  };
  const more = () =>
    work.run(async () => {
      const list = await call("HistoryService/ListTrash", { pageSize: PAGE, pageToken: trash.data!.next });
      trash.set({ ...trash.data!, entries: [...entries, ...list.entries ?? []], next: list.nextPageToken ?? "" });
    });
  return (
    <>
      <div class="head">
        <h1 class="title">{t("Trash")}</h1>
        {entries.length > 0 && (
          <div class="buttons">
            <RestoreSince lastAt={entries[0].deletedAt ?? ""} change={change} />
            <button type="button" class="button bad" onClick={empty}>{t("Empty the trash")}</button>
          </div>
        )}
      </div>
      <Shown of={trash}>
        {({ bytes, next }) =>
          entries.length
            ? (
              <>
                <p class="small quiet lead">
                  {t("Deleted files stay here for {n} days and count as used storage: {size}.", {
                    n: daysBetween(entries[0].deletedAt, entries[0].endsAt),
                    size: size(bytes),
                  })}
                </p>
                <Table entries={entries} change={change} />
                {next && <button type="button" class="button" onClick={more}>{t("Show more")}</button>}
              </>
            )
            : (
              <Empty icon="trash">
                <h2>{t("Nothing is in the trash.")}</h2>
              </Empty>
            )}
      </Shown>
    </>
  );
}

type Change = (action: () => Promise<unknown>) => void;

function Table({ entries, change }: { entries: Trashed[]; change: Change }): JSX.Element {
  return (
    <table role="table" class="table names">
      <thead role="rowgroup">
        <tr role="row">
          <th role="columnheader" scope="col">{t("Name")}</th>
          <th role="columnheader" scope="col">{t("Deleted permanently")}</th>
          <th role="columnheader" scope="col" class="num">{t("Size")}</th>
          <th role="columnheader" scope="col">
            <span class="sr">{t("Restore")}</span>
          </th>
        </tr>
      </thead>
      <tbody role="rowgroup">
        {entries.map((entry) => <Row key={entry.fileId} entry={entry} change={change} />)}
      </tbody>
    </table>
  );
}

function Row({ entry, change }: { entry: Trashed; change: Change }): JSX.Element {
  const { fileId, name = "", isFolder = false, path = "", endsAt, fileSize } = entry;
  const days = Math.min(daysLeft(endsAt, serverNow()), daysLeft(endsAt, Date.parse(entry.deletedAt ?? "")));
  const restore = () =>
    change(async () => {
      const { path: place = "" } = await call("HistoryService/RestoreFile", { fileId, makeRoom: true });
      toast(t("Restored to “{folder}”.", { folder: place.split("/").slice(0, -1).pop() || t("Files") }));
    });
  const remove = async () => {
    const title = t("Delete “{name}” permanently?", { name });
    const isSure = await ask({ title, text: t("This cannot be undone."), button: t("Delete permanently") });
    if (isSure) change(() => call("FileService/DeleteFile", { fileId, permanent: true }));
  };
  return (
    <tr role="row">
      <th role="rowheader" scope="row">
        <span class="named" title={path}>
          <KindIcon kind={isFolder ? "folder" : kindOf(name)} />
          <FileName name={name} isFolder={isFolder} />
        </span>
      </th>
      <td role="cell">{t("{n} days left", { n: days })}</td>
      <td role="cell" class="num">{isFolder ? "" : size(fileSize)}</td>
      <td role="cell" class="num">
        <button type="button" class="button plain" onClick={restore}>
          <Icon name="restore" />
          {t("Restore")}
        </button>
        <button
          type="button"
          class="button plain"
          aria-label={t("Delete “{name}” permanently?", { name })}
          title={t("Delete permanently")}
          onClick={remove}
        >
          <Icon name="trash" />
        </button>
      </td>
    </tr>
  );
}
