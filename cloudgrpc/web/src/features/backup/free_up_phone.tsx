/**
 * The "Free up my phone" page, which shows the date up to which files can be deleted from the phone. It only vouches
 * for files that it has just scanned.
 */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { call } from "../../lib/api.ts";
import { day, formatList, size, time } from "../../lib/format.ts";
import { type Message, msg, plural, t, translate } from "../../lib/language.ts";
import { useLoaded } from "../../lib/loading.ts";
import { storage } from "../../lib/session.ts";
import { LoadError } from "../../ui/loading_states.tsx";
import { toast } from "../../ui/dialogs.tsx";
import { Disclosure } from "../../ui/disclosure.tsx";
import { Link } from "../../ui/link.tsx";
import { BlankedLocations, locationHint } from "./blanked_locations.tsx";
import { chooseFolder, type FolderScan, requestPermission } from "./folder.ts";
import { backupTitle, Button, Note, Progress } from "./parts.tsx";
import { type Check, type CheckedFile, checkPhone } from "./phone_check.ts";
import { type Folder, forgetFolder, setUnwanted, unwantedMarks } from "./saved_state.ts";
import { updateReminderCount } from "./active_backup.ts";
import { filterByState } from "./missing_files.ts";
import { Thumbnails } from "./thumbnails.tsx";
import { computeVerdict, type Verdict } from "./deletion_cutoff.ts";

const OBSTACLES: Record<string, Message> = {
  no_remote_node: msg(
    "All copies of your files are stored in one location, so they could be lost to fire or theft. The admin can add a remote node in another location.",
  ),
  one_copy: msg("The server only keeps one copy of each file. The admin can set it to keep two."),
  nodes_offline: msg(
    "A disk or remote node that stores copies of your files is turned off or has failed. The admin can turn it on or replace it.",
  ),
  nodes_full: msg("A disk or remote node that stores copies of your files is full. The admin can add a disk."),
  no_backups: msg("The server isn't backing up its list of files. The admin can turn on these backups."),
  key_unsaved: msg(
    "The encryption key for your files is only stored on the server. The admin needs to write down a recovery code.",
  ),
};

interface FreshCheck {
  /** The result, or undefined while the check is running. */
  check: Check | undefined;
  error: unknown;
  doneShare: number;
  restart(): void;
  /** Request permission for an unread folder, or let the user pick it again, then restart the check. */
  open(folder: Folder): Promise<void>;
}

export function FreeUpPhone(): JSX.Element {
  const fresh = useFreshCheck();
  return (
    <section>
      <h1 class="title">{t("Free up my phone")}</h1>
      {!fresh.check?.files.length && <NoGuaranteeWarning />}
      <CheckResult {...fresh} />
      <div class="buttons">
        <Link class="button" href="/backup">{backupTitle()}</Link>
      </div>
    </section>
  );
}

/** Warn that this server can't guarantee safe deletion, before the user spends time and data on a folder. */
function NoGuaranteeWarning(): JSX.Element | null {
  const { data } = useLoaded(() => call("UploadService/CheckBackup", { withDurability: true }));
  if (!data?.obstacles?.includes("no_remote_node")) return null;
  return (
    <Note kind="warn" icon="warning">
      <b>{t("We can't guarantee that it's safe to delete photos from your phone.")}</b>{" "}
      {translate(OBSTACLES.no_remote_node)}
    </Note>
  );
}

/** Check the phone now, and whenever the user returns from another app, where they may have changed photos. */
function useFreshCheck(): FreshCheck {
  const [round, setRound] = useState(0);
  const [doneShare, setDoneShare] = useState(0);
  const chosenReads = useRef(new Map<string, FolderScan>()).current;
  const isChoosing = useRef(false);
  const stop = useRef(new AbortController());
  const restart = () => setRound((last) => last + 1);

  const { data: check, error } = useLoaded(
    () => {
      stop.current.abort();
      stop.current = new AbortController();
      setDoneShare(0);
      // Round down to a whole percentage to avoid re-rendering for every file.
      return checkPhone(chosenReads, (share) => setDoneShare(Math.floor(100 * share) / 100), stop.current.signal);
    },
    round,
    { isManual: true },
  );

  useEffect(() => {
    const followVisibility = () => {
      // On a phone, the folder picker also hides the page. In that case, the folders picked earlier are still valid.
      if (document.hidden && !isChoosing.current) chosenReads.clear();
      if (document.hidden) return;
      isChoosing.current = false;
      restart();
    };
    document.addEventListener("visibilitychange", followVisibility);
    return () => {
      document.removeEventListener("visibilitychange", followVisibility);
      stop.current.abort();
    };
  }, []);

  async function open(folder: Folder): Promise<void> {
    if (folder.handle) await requestPermission(folder);
    else {
      isChoosing.current = true;
      const read = await chooseFolder().catch(() => undefined);
      isChoosing.current = false;
      if (read?.folder.key === folder.key) chosenReads.set(folder.key, read);
      else if (read) toast(t("That's a different folder. Choose {folder}.", { folder: folder.name }));
    }
    restart();
  }

  return { check, error, doneShare, restart, open };
}

function CheckResult({ check, error, doneShare, restart, open }: FreshCheck): JSX.Element {
  if (error) return <LoadError error={error} retry={restart} />;
  if (!check) {
    return (
      <>
        <p>{t("Comparing with your drive…")}</p>
        <Progress name={t("Comparing with your drive…")} share={doneShare} />
      </>
    );
  }
  if (!check.folders.length) return <p>{t("Back up your camera folder first.")}</p>;
  if (!check.unread.length) return <VerdictReport {...check} />;
  return (
    <div class="outcome" role="status">
      <div class="verdict">
        <h2>{t("Don't delete anything from this phone yet.")}</h2>
      </div>
      {check.unread.map((folder) => (
        <Note
          key={folder.key}
          kind="warn"
          icon="folder"
          action={
            <span class="buttons">
              <Button isMain onClick={() => open(folder)}>{t("Scan {folder}", { folder: folder.name })}</Button>
              <Button onClick={() => forgetFolder(folder).then(restart)}>{t("Stop backing it up")}</Button>
            </span>
          }
        >
          {t("{folder} needs to be scanned again because its photos may have changed.", { folder: folder.name })}
        </Note>
      ))}
    </div>
  );
}

function VerdictReport({ files, readAt, obstacles }: Check): JSX.Element {
  const verdict = computeVerdict(files, readAt, unwantedMarks.value);
  const isOverQuota = !!storage.value && storage.value.keptBytes > storage.value.quotaBytes;
  const lastDay = isOverQuota ? undefined : verdict.lastSafeDay;
  // A gallery may show a file under its earliest date, so this covers more than the files listed as deletable.
  const blanked = files.filter((file) => file.isLocationBlanked && lastDay && file.earliestMs <= lastDay.getTime());
  const blankedPaths = [...new Map(blanked.map(({ mark, path }) => [mark, path])).values()];
  return (
    <>
      <div class="outcome" role="status">
        <BlankedLocations paths={blankedPaths} />
        <div class={`verdict ${lastDay ? "ok" : ""}`}>
          {lastDay
            ? <SafeToDeleteSummary verdict={verdict} lastDay={lastDay} lacksLocations={blanked.length > 0} />
            : <h2>{t("Don't delete anything from this phone yet.")}</h2>}
        </div>
        {isOverQuota && (
          <Note
            kind="warn"
            icon="warning"
            action={<Link class="button" href="/storage">{t("View storage usage")}</Link>}
          >
            {t("You're over your storage limit. The admin may delete files that don't fit within the limit.")}
          </Note>
        )}
      </div>
      {verdict.toKeep.length > 0 && <FilesToKeep files={verdict.toKeep} obstacles={obstacles} />}
      {lastDay && <DeletableFiles verdict={verdict} readAt={readAt} />}
      {verdict.unwanted.length > 0 && <UnwantedFiles files={verdict.unwanted} />}
    </>
  );
}

/** Tell the user what they can delete, along with any exceptions. */
function SafeToDeleteSummary(
  { verdict, lastDay, lacksLocations }: { verdict: Verdict<CheckedFile>; lastDay: Date; lacksLocations: boolean },
): JSX.Element {
  const { deletable, albums, unwanted } = verdict;
  const facts = { folder: formatList(albums), day: day(lastDay) };
  const lostCount = unwanted.filter(({ earliestMs }) => earliestMs <= lastDay.getTime()).length;
  return (
    <>
      <h2>
        {filterByState(deletable, "smaller").length
          ? t("Everything in {folder} up to {day} is safely backed up, some of it as smaller copies.", facts)
          : t("Everything in {folder} up to {day} is safely backed up.", facts)}
      </h2>
      {lacksLocations && (
        <p>
          <b>{t("This doesn't include the locations that Android hid.")}</b>
        </p>
      )}
      {lostCount > 0 && (
        <p>
          <b>
            {t(
              plural(
                "This doesn't include {n} item you marked as unwanted.",
                "This doesn't include {n} items you marked as unwanted.",
              ),
              {
                n: lostCount,
              },
            )}
          </b>
        </p>
      )}
    </>
  );
}

function FilesToKeep({ files, obstacles }: { files: CheckedFile[]; obstacles: string[] }): JSX.Element {
  const missing = filterByState(files, "absent", "unsure");
  const deleted = filterByState(files, "deleted");
  const unreadable = filterByState(files, "unreadable");
  const waiting = filterByState(files, "safe", "smaller", "unreachable");
  const decline = (file: CheckedFile) => <UnwantedToggle file={file} isUnwanted />;
  return (
    <div class="outcome to-keep">
      <h2>{t("Keep these on your phone")}</h2>
      {missing.length > 0 && (
        <Note kind="warn" icon="warning" action={<Thumbnails files={missing} action={decline} />}>
          {t(plural("{n} item isn't backed up yet.", "{n} items aren't backed up yet."), { n: missing.length })}
        </Note>
      )}
      {deleted.length > 0 && (
        <Note kind="warn" icon="trash" action={<Thumbnails files={deleted} action={decline} />}>
          {t(
            plural(
              "{n} item was deleted or replaced in your drive.",
              "{n} items were deleted or replaced in your drive.",
            ),
            {
              n: deleted.length,
            },
          )}
        </Note>
      )}
      {unreadable.length > 0 && (
        <Note kind="warn" icon="warning" paths={unreadable.map(({ path }) => path)}>
          {t(plural("{n} couldn't be read on this device.", "{n} couldn't be read on this device."), {
            n: unreadable.length,
          })}
        </Note>
      )}
      {waiting.length > 0 && (
        <Note icon="clock" action={<Thumbnails files={waiting} />}>
          {t(
            plural(
              "{n} item is in your drive, but it could still be lost if the server fails.",
              "{n} items are in your drive, but they could still be lost if the server fails.",
            ),
            { n: waiting.length },
          )} {describeObstacles(obstacles)}
        </Note>
      )}
    </div>
  );
}

function describeObstacles(obstacles: string[]): string {
  if (!obstacles.length) return t("This usually takes a few minutes.");
  return obstacles.map((code) => translate(OBSTACLES[code] ?? msg("Only the admin can fix this."))).join(" ");
}

function DeletableFiles({ verdict, readAt }: { verdict: Verdict<CheckedFile>; readAt: number }): JSX.Element {
  const { deletable: files, albums } = verdict;
  const bytes = files.reduce((sum, { file }) => sum + file.size, 0);
  const smaller = filterByState(files, "smaller").map(({ path }) => path);
  return (
    <div class="outcome deletable">
      <h2>
        {t(
          plural(
            "Delete this file from your gallery to free up {size}.",
            "Delete these {n} files from your gallery to free up {size}.",
          ),
          { n: files.length, size: size(bytes) },
        )}
      </h2>
      <p class="hint">
        {t(
          "Open {folder} in your gallery and delete the files there. Don't delete them from the gallery's main view.",
          { folder: formatList(albums) },
        )}
      </p>
      {smaller.length > 0 && (
        <Note kind="warn" icon="warning" paths={smaller}>
          {t(
            plural("{n} item is only backed up as a smaller copy.", "{n} items are only backed up as smaller copies."),
            {
              n: smaller.length,
            },
          )} {t("Full-quality originals are only on this phone.")}
        </Note>
      )}
      <Thumbnails files={files} />
      <Disclosure icon="info" title={t("Before you delete")}>
        <p>
          {t("Your memory card may have an album with the same name. If it does, only delete the photos shown here.")}
          {" "}
          {locationHint()}
        </p>
        <p>{t("Checked on {day} at {time}.", { day: day(new Date(readAt)), time: time(new Date(readAt)) })}</p>
      </Disclosure>
    </div>
  );
}

function UnwantedFiles({ files }: { files: CheckedFile[] }): JSX.Element {
  return (
    <div class="outcome unwanted">
      <h2>{t("Marked as unwanted")}</h2>
      <p>{t("These aren't backed up. If you delete them from this phone, you'll lose them.")}</p>
      <Thumbnails files={files} action={(file) => <UnwantedToggle file={file} isUnwanted={false} />} />
    </div>
  );
}

/** A button that marks or unmarks a file as unwanted. `isUnwanted` is the state that clicking it sets. */
function UnwantedToggle({ file, isUnwanted }: { file: CheckedFile; isUnwanted: boolean }): JSX.Element {
  const text = t(isUnwanted ? "Mark as unwanted" : "Keep this one");
  return (
    <button
      type="button"
      class="button"
      aria-label={`${text}: ${file.file.name}`}
      onClick={() => setUnwanted([file.mark], isUnwanted).then(updateReminderCount)}
    >
      {text}
    </button>
  );
}
