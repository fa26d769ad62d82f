/** Rewind a folder to an earlier point in time, after previewing the changes. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { isError, type Responses } from "../../../lib/api.ts";
import { errorText, isGatewayError } from "../../../lib/errors.ts";
import { localInput, shortDate, size } from "../../../lib/format.ts";
import { msg, plural, t, translate } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { refreshStorage, serverNow } from "../../../lib/session.ts";
import { formatPath } from "../../../lib/team_paths.ts";
import { callAs, refreshTeams, type Team } from "../../../lib/teams.ts";
import { Waiting } from "../../../ui/loading_states.tsx";
import { openDialog, toast } from "../../../ui/dialogs.tsx";
import { submitHandler, useAsyncAction } from "../../../ui/forms.ts";
import { FieldError } from "../../../ui/parts.tsx";
import { refresh } from "../browse/listing.ts";
import { resultText, undoText } from "./rewind_result.ts";

type Preview = Responses["HistoryService/PreviewRewind"];
type Action = keyof typeof HEADINGS;

interface Folder {
  folderId: string;
  name: string;
}

interface Props extends Folder {
  suggestedMs: number | undefined;
  team: Team | undefined;
  close: () => void;
}

const MINUTE_MS = 60_000;
const HEADINGS = {
  trashed: msg("Will be moved to the trash: {what}"),
  reverted: msg("Will revert to a previous version: {what}"),
  restored: msg("Will be restored from the trash: {what}"),
  moved: msg("Will be renamed or moved back: {what}"),
  lost: msg("Can't be restored: {what}"),
  kept: msg("New photos and videos will be kept: {what}"),
  withheld: msg("Will be skipped, because a link or share would show them to new people: {what}"),
  confidential: msg("Will be skipped, because the team would see something from “Managers only”: {what}"),
  backup: msg("Changes made by backup apps won't be undone: {what}"),
} as const;

/** The actions that change something. The others leave the file as it is. */
const MODIFYING_ACTIONS: Action[] = ["trashed", "reverted", "restored", "moved"];

/**
 * Open the rewind dialog for a folder. By default, it's for all files, or for a choice of a team's two folders. Only the
 * mass change warning suggests a time.
 */
export function showRewind(
  { folderId = "", team, name = "", suggestedMs }: Partial<Omit<Props, "close">> = {},
): Promise<unknown> {
  return openDialog((close) => <Rewind {...{ folderId, name, suggestedMs, team, close }} />);
}

function listTeamFolders(team: Team): Folder[] {
  return [
    { folderId: team.folderId ?? "", name: team.name },
    { folderId: team.managersFolderId ?? "", name: t("Managers only") },
  ];
}

function Rewind({ suggestedMs, team, close, ...given }: Props): JSX.Element {
  const folders = team && !given.folderId ? listTeamFolders(team) : [given];
  const [{ folderId, name }, setFolder] = useState(folders[0]);
  const [typed, setTyped] = useState(suggestedMs ? localInput(suggestedMs) : "");
  const [isUndo, setUndo] = useState(false);
  const [reveal, setReveal] = useState(false);
  const [trashPhotos, setTrashPhotos] = useState(false);
  const [left, setLeft] = useState(0);
  const [outdatedCount, setOutdatedCount] = useState(0);
  const work = useAsyncAction();

  const isChosen = isUndo || typed !== "";
  const load = () => {
    // Until a time is chosen, preview the last minute, just to find out whether there's a rewind to undo.
    const moment = isUndo ? "" : new Date(typed || serverNow() - MINUTE_MS).toISOString();
    return callAs(team, "HistoryService/PreviewRewind", { folderId, moment, options: { reveal, trashPhotos } });
  };
  const loaded = useLoaded(load, [folderId, isUndo, typed, reveal, trashPhotos, outdatedCount].join());
  const preview = isChosen ? loaded.data : undefined;
  const { lastRewoundAt, lastRewoundPath } = loaded.data ?? {};
  const hasChanges = MODIFYING_ACTIONS.some((action) => preview?.counts?.[action]);

  // Apply a change to the user's choices, and clear the consent checkboxes. Consent only applies to the files that were
  // listed when it was given.
  const choose = (change: () => void) => {
    setReveal(false);
    setTrashPhotos(false);
    change();
  };
  const start = () =>
    work.run(() =>
      rewind(preview!, team, close, setLeft).catch((error) => {
        choose(() => setOutdatedCount(outdatedCount + 1));
        throw error;
      })
    );
  const title = name ? t("Rewind “{name}”", { name }) : t("Rewind all files");
  const list = (action: Action) => preview && <Changes key={action} {...{ preview, action, team }} />;
  return (
    <form class="rewind" onSubmit={submitHandler(start)}>
      <header>
        <h2>{isUndo ? undoText(formatPath(team, lastRewoundPath)) : title}</h2>
      </header>
      <div class="body">
        {!isUndo && folders.length > 1 && (
          <div class="field">
            <label for="rewind-folder">{t("Folder to rewind")}</label>
            <select
              class="input"
              id="rewind-folder"
              disabled={work.isBusy}
              onChange={({ currentTarget: select }) => choose(() => setFolder(folders[select.selectedIndex]))}
            >
              {folders.map((folder) => (
                <option key={folder.folderId} selected={folder.folderId === folderId}>{folder.name}</option>
              ))}
            </select>
          </div>
        )}
        {!isUndo && (
          <div class="field">
            <label for="moment">{t("Undo all changes since")}</label>
            <input
              class="input"
              id="moment"
              type="datetime-local"
              required
              max="9999-01-01T00:00"
              defaultValue={typed}
              disabled={work.isBusy}
              onChange={({ currentTarget: input }) => choose(() => setTyped(input.validity.valid ? input.value : ""))}
              aria-describedby="moment-hint"
            />
            <p class="hint" id="moment-hint">
              {t(
                "Use Rewind to recover from a virus or a mistake. Files added after this time will be moved to the trash. You can undo a rewind.",
              )}
            </p>
          </div>
        )}
        {MODIFYING_ACTIONS.map(list)}
        {preview?.receivedPaths?.map((path) => (
          <p class="hint" key={path}>
            {t("You received “{name}” after that time, so it will go back to how it arrived.", { name: path.slice(1) })}
          </p>
        ))}
        {preview?.reachesOthers && (
          <p class="hint">{t("People who have access through a link or share will see some of these changes.")}</p>
        )}
        {list("lost")}
        {list("confidential")}
        {list("backup")}
        {list("kept")}
        {(trashPhotos || preview?.counts?.kept) && (
          <ConsentCheckbox
            text={t("Also move new photos and videos to the trash")}
            danger={t(
              "You may not have other copies of these photos and videos. Your phone won't upload them again, and the trash is emptied automatically.",
            )}
            isChecked={trashPhotos}
            isDisabled={work.isBusy}
            change={setTrashPhotos}
          />
        )}
        {list("withheld")}
        {(reveal || preview?.counts?.withheld) && (
          <ConsentCheckbox
            text={t("Also rewind private files")}
            danger={t("People who have access through a link or share will be able to see these files.")}
            isChecked={reveal}
            isDisabled={work.isBusy}
            change={setReveal}
          />
        )}
        {isChosen && !preview && !loaded.error && <Waiting />}
        <p role="status">
          {preview && !preview.changes?.length && t("There are no changes to undo since that time.")}
          {work.isBusy && `${t("Rewinding… This will continue even if you close the page.")} `}
          {left > 0 && t("Changes remaining: {n}.", { n: left })}
        </p>
        <FieldError id="rewind-error" error={loaded.error ?? work.error} />
        {!!loaded.error && !isGatewayError(loaded.error) && (
          <button type="button" class="button" onClick={loaded.reload}>{t("Try again")}</button>
        )}
        {lastRewoundAt && lastRewoundPath && !isUndo && !work.isBusy && (
          <button
            type="button"
            class="button"
            onClick={() => choose(() => setUndo(true))}
          >
            {undoText(formatPath(team, lastRewoundPath))} ({shortDate(lastRewoundAt)})
          </button>
        )}
      </div>
      <footer>
        <button type="button" class="button" onClick={() => close()}>{t(work.isBusy ? "Close" : "Cancel")}</button>
        <button
          type="submit"
          class={preview?.counts?.trashed ? "button bad" : "button main"}
          disabled={!hasChanges || work.isBusy}
        >
          {getSubmitLabel(preview)}
        </button>
      </footer>
    </form>
  );
}

/** The files and folders affected by one action, under a heading with their count. */
function Changes(
  { preview, action, team }: { preview: Preview; action: Action; team: Team | undefined },
): JSX.Element | null {
  const count = preview.counts?.[action];
  if (!count) return null;
  const { files = 0, bytes } = preview.amounts?.[action] ?? {};
  const fileWords = t(plural("{n} file", "{n} files"), { n: files });
  const sizeWords = Number(bytes) ? `, ${size(bytes)}` : "";
  const what = files ? fileWords + sizeWords : t(plural("{n} folder", "{n} folders"), { n: count });
  const shown = preview.changes?.filter((change) => change.action === action) ?? [];
  return (
    <details class={action} open={action === "lost"}>
      <summary>{translate(HEADINGS[action], { what })}</summary>
      <ul class="small">
        {shown.map(({ path, source }, at) => (
          <li key={at}>{source && `${formatPath(team, source)} → `}{formatPath(team, path)}</li>
        ))}
        {count > shown.length && <li>…</li>}
      </ul>
    </details>
  );
}

interface ConsentProps {
  text: string;
  danger: string;
  isChecked: boolean;
  isDisabled: boolean;
  change: (isChecked: boolean) => void;
}

/** A checkbox that turns off one of the rewind's safeguards, with a warning about the risk. */
function ConsentCheckbox({ text, danger, isChecked, isDisabled, change }: ConsentProps): JSX.Element {
  return (
    <div class="consent">
      <label class="check">
        <input
          type="checkbox"
          checked={isChecked}
          disabled={isDisabled}
          onChange={(event) => change(event.currentTarget.checked)}
        />
        {text}
      </label>
      <p class="hint">{danger}</p>
    </div>
  );
}

/** Report a failed rewind. The usual message for a lost response would claim that the files are unharmed. */
function RewindFailure({ error, close }: { error: unknown; close: () => void }): JSX.Element {
  return (
    <form onSubmit={submitHandler(() => close())}>
      <header>
        {
          /* Focus the heading: the dialog may open while the user is typing, and a space would press a focused
          button. */
        }
        <h2 tabIndex={-1} autofocus>{t("The rewind may be incomplete")}</h2>
      </header>
      <div class="body">
        <p>{isGatewayError(error) ? errorText(error) : t("The server didn't respond.")}</p>
        <p>{t("Some files may have changed or may still be changing. Check your files before you try again.")}</p>
      </div>
      <footer>
        <button type="submit" class="button main">{t("Close")}</button>
      </footer>
    </form>
  );
}

/**
 * Return a label that says what the main button will do. Files being trashed take priority over files being restored.
 */
function getSubmitLabel(preview: Preview | undefined): string {
  const countFiles = (action: Action) => preview?.amounts?.[action]?.files ?? 0;
  const trashed = countFiles("trashed");
  const returns = countFiles("reverted") + countFiles("restored") + countFiles("moved") > 0;
  if (!trashed) return t("Rewind to this point");
  if (returns) return t(plural("Rewind and trash {n} file", "Rewind and trash {n} files"), { n: trashed });
  return t(plural("Move {n} file to trash", "Move {n} files to trash"), { n: trashed });
}

/** Run a previewed rewind and report the outcome. Only throws if the preview is outdated. */
async function rewind(
  preview: Preview,
  team: Team | undefined,
  closePreview = () => {},
  onLeft = (_: number) => {},
): Promise<void> {
  let left: number;
  try {
    left = await callUntilFinished(preview, team, onLeft);
  } catch (error) {
    if (isError(error, "precondition_failed")) throw error;
    // The gateway may have rewound anyway, so neither the preview nor the user's consent is valid for a retry.
    closePreview();
    await openDialog((close) => <RewindFailure error={error} close={close} />);
    return;
  }
  await Promise.allSettled([refresh(), team ? refreshTeams() : refreshStorage()]);
  closePreview();
  const undo = async () => rewind(await callAs(team, "HistoryService/PreviewRewind", {}), team);
  toast(resultText(preview.counts, left), undo);
}

/** Call Rewind until it finishes, and return the number of changes that failed. */
async function callUntilFinished(
  preview: Preview,
  team: Team | undefined,
  onLeft: (count: number) => void,
): Promise<number> {
  const { folderId, moment, options, changeToken: ifMatch } = preview;
  let rewindId = preview.rewindId;
  for (;;) {
    const reply = await callAs(team, "HistoryService/Rewind", { folderId, moment, options, rewindId, ifMatch });
    const left = reply.left ?? 0;
    onLeft(left);
    if (reply.isFinished) return left;
    rewindId = reply.rewindId;
  }
}
