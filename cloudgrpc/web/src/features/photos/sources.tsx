/** The row above the timeline that switches between one's own photos and the folders that others share. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { call, pages } from "../../lib/api.ts";
import { errorText } from "../../lib/errors.ts";
import { t } from "../../lib/language.ts";
import { withoutMarks } from "../../lib/marks.ts";
import { go } from "../../lib/router.ts";
import type { SharedFileEntry } from "../../lib/rpc_types.ts";
import { NO_MAIL_ENDING } from "../../lib/session.ts";
import { ask, toast } from "../../ui/dialogs.tsx";
import { reads, timelineAddress } from "../files/index.ts";

// Anybody can offer a share, so only this many that wait for an answer are shown.
const MAX_WAITING = 2;
// The timeline waits this long for the first answer, because a row that came later would push its photos down.
const PATIENCE_MS = 1500;

/** This outlives the page, so that the row is there at once when the person returns from a photo. */
const sources = signal<SharedFileEntry[] | undefined>(undefined);

/** Return the folders that the person has accepted. The largest come first, because photos make a folder large. */
export async function sharedFolders(): Promise<SharedFileEntry[]> {
  const folders = [];
  const shares = pages((pageToken) =>
    call("FileService/GetSharedFiles", { pageToken, pageSize: 1000, consent: "accepted" }, { isPatient: false })
  );
  for await (const { sharedFiles = [] } of shares) folders.push(...sharedFiles.filter(({ isFolder }) => isFolder));
  return folders.sort((one, other) => Number(other.totalBytes ?? 0) - Number(one.totalBytes ?? 0));
}

export function sourceName({ sharedByEmail = "", filename }: SharedFileEntry): string {
  return withoutMarks(`${filename} · ${sharedByEmail.replace(NO_MAIL_ENDING, "")}`);
}

/** Return the folders for the row, or undefined while the first answer is worth waiting for. */
export function useSources(): SharedFileEntry[] | undefined {
  useEffect(() => void readSources().catch(() => sources.value ??= []), [reads.value]);
  useEffect(() => void setTimeout(() => sources.value ??= [], PATIENCE_MS), []);
  return sources.value;
}

async function readSources(): Promise<void> {
  const [accepted, { sharedFiles: waiting = [] }] = await Promise.all([
    sharedFolders(),
    call("FileService/GetSharedFiles", { pageSize: MAX_WAITING, consent: "waiting" }, { isPatient: false }),
  ]);
  sources.value = [...accepted, ...waiting.filter(({ isFolder }) => isFolder)];
}

interface Props {
  shares: SharedFileEntry[];
  /** The folder that is shown, or "" for the person's own photos. */
  folderId: string;
  /** The album for which photos are being chosen, or "". */
  albumId: string;
}

export function Sources({ shares, folderId, albumId }: Props): JSX.Element | null {
  if (!shares.length && !folderId) return null;
  const open = async ({ fileId = "", sharedByEmail = "", isWaiting }: SharedFileEntry) => {
    if (isWaiting && !await accept(sharedByEmail)) return;
    go(timelineAddress({ folderId: fileId }, albumId), { replace: !!albumId });
  };
  const own: SharedFileEntry = { fileId: "" };
  return (
    <div class="sources" role="group" aria-label={t("Show photos from")}>
      {[own, ...shares].map((share) => (
        <button
          key={share.fileId}
          type="button"
          class="button"
          aria-pressed={share.fileId === folderId}
          onClick={() => open(share).catch((error) => toast(errorText(error)))}
        >
          <bdi>{share === own ? t("My photos") : sourceName(share)}</bdi>
        </button>
      ))}
    </div>
  );
}

/** Ask for the same consent as the page of shares does, and return whether the person gave it. */
async function accept(ownerEmail: string): Promise<boolean> {
  const isAccepted = await ask({
    title: t("Accept shares from {who}?", { who: ownerEmail.replace(NO_MAIL_ENDING, "") }),
    text: t(
      "Only accept shares from people you know. Once you accept, future shares from the same person will be accepted automatically.",
    ),
    button: t("Accept"),
  });
  if (isAccepted) await call("SharingService/AnswerShares", { ownerEmail, answer: "accept" });
  return !!isAccepted;
}
