/** The list of access keys and the form for creating one. */
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { day, shortDate } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import type { AccessKeyInfo, AccessKeyOptions } from "../../../lib/rpc_types.ts";
import { formatPath } from "../../../lib/team_paths.ts";
import type { Team } from "../../../lib/teams.ts";
import { Copyable } from "../../../ui/copyable.tsx";
import { openDialog } from "../../../ui/dialogs.tsx";
import { End, Option } from "../../../ui/options.tsx";
import { Icon } from "../../../ui/parts.tsx";
import { suggestBackupFolder } from "./suggestions.ts";

interface ListProps {
  keys?: AccessKeyInfo[];
  button: (key: AccessKeyInfo) => JSX.Element;
  /** Turns a team's suspended key back on. */
  resume?: (key: AccessKeyInfo) => unknown;
  team?: Team;
}

export function KeyList({ keys = [], button, resume, team }: ListProps): JSX.Element | null {
  if (!keys.length) return null;
  return (
    <ul class="items access-keys">
      {keys.map((key) => (
        <li key={key.keyId}>
          <Icon name={key.state === "active" ? "key" : "warning"} />
          <div>
            <b>{withoutMarks(key.name ?? "")}</b>
            <small class="mail">{describeKey({ ...key, folder: formatPath(team, key.folder) })}</small>
            {key.creatorEmail && (
              <small class="mail">
                {t(
                  key.state === "creator_gone"
                    ? "Stopped working, because {who} is no longer a manager"
                    : "Created by {who}",
                  { who: key.creatorEmail },
                )}
              </small>
            )}
            <small class="mail">
              {key.lastUsedAt ? t("Last used {when}", { when: shortDate(key.lastUsedAt) }) : t("Never used")}
              {key.peer && ` · ${withoutMarks(key.peer)}`}
            </small>
            {key.state === "suspended" && resume && (
              <div class="suspended-key">
                <span class="badge warn">{t("Suspended, because its folder was moved to Managers only")}</span>
                <button
                  type="button"
                  class="button"
                  aria-label={`${t("Turn back on")}: ${key.name}`}
                  onClick={() => resume(key)}
                >
                  {t("Turn back on")}
                </button>
              </div>
            )}
          </div>
          {button(key)}
        </li>
      ))}
    </ul>
  );
}

function describeKey({ folder, readOnly, forBackups, canLink, until, state, byOperator }: AccessKeyInfo): string {
  return [
    folder === "/" ? t("All files") : folder ? withoutMarks(folder) : t("Folder deleted"),
    t(readOnly ? "read-only" : "read and write"),
    canLink && t("can create links"),
    forBackups && t("skips the trash"),
    until && t(state === "expired" ? "expired on {day}" : "expires on {day}", { day: day(until) }),
    byOperator && t("created by an admin"),
  ].filter(Boolean).join(" · ");
}

/** The form fields read by `readKeyOptions`. `folders` contains the paths to suggest. */
export function KeyFields({ folders = [], team }: { folders?: string[]; team?: Team }): JSX.Element {
  const [until, setUntil] = useState("");
  const [access, setAccess] = useState("write");
  const [folder, setFolder] = useState(team ? `/${team.name}` : "");
  const backupFolder = suggestBackupFolder(t("Backups"), folders);
  const suggestFolder = (isForBackups: boolean) => {
    if (isForBackups && !folder.trim()) setFolder(backupFolder);
    if (!isForBackups && folder === backupFolder) setFolder("");
  };
  return (
    <>
      <div class="field">
        <label for="key-name">{t("What's this key for?")}</label>
        <input
          class="input"
          id="key-name"
          name="name"
          required
          maxLength={60}
          autocomplete="off"
          placeholder={t("Nightly backup")}
        />
      </div>
      <div class="field">
        <label for="key-folder">{t("Limit to folder")}</label>
        <input
          class="input"
          id="key-folder"
          name="folder"
          required={!!team}
          value={folder}
          onInput={(event) => setFolder(event.currentTarget.value)}
          list="key-folders"
          autocomplete="off"
          autocapitalize="off"
          aria-describedby="key-folder-hint"
        />
        <datalist id="key-folders">{folders.map((path) => <option key={path} value={path} />)}</datalist>
        <p class="hint" id="key-folder-hint">
          {team
            ? t("Enter the path of one of the team's folders, such as /{name}.", { name: team.name })
            : t("Enter a path such as /Backup, or leave blank to allow access to all files.")}
        </p>
      </div>
      <div class="options">
        {/* Translators: The choices are “read-only” and “read and write”. */}
        <Option label={t("Access")}>
          {(id) => (
            <select
              class="input"
              id={id}
              name="access"
              onChange={(event) => setAccess(event.currentTarget.value)}
            >
              <option value="write">{t("read and write")}</option>
              <option value="read">{t("read-only")}</option>
            </select>
          )}
        </Option>
        <End until="" choose={setUntil} />
        <input type="hidden" name="until" value={until} />
      </div>
      {access === "write" && (
        <div>
          <label class="check">
            <input type="checkbox" name="links" aria-describedby="key-links-hint" />
            {t("Allow creating links")}
          </label>
          <p class="hint" id="key-links-hint">
            {t("A script can use this key to create public links and file requests. They must have an expiry date.")}
          </p>
        </div>
      )}
      {access === "write" && !team && (
        <div>
          <label class="check">
            <input
              type="checkbox"
              name="backups"
              aria-describedby="key-backups-hint"
              onChange={(event) => suggestFolder(event.currentTarget.checked)}
            />
            {t("Use with a backup app")}
          </label>
          <p class="hint" id="key-backups-hint">
            {t(
              "Files deleted or replaced with this key skip the trash, so they don't use your storage. You can restore them for up to 7 days, as long as you have enough unused storage. Only choose this option for apps that keep their own history, such as restic.",
            )}
          </p>
        </div>
      )}
    </>
  );
}

export function readKeyOptions(
  { name, folder, access, backups, links, until }: Record<string, string>,
): AccessKeyOptions {
  return { name, folder: folder.trim(), readOnly: access === "read", forBackups: !!backups, canLink: !!links, until };
}

export function showKey(key = "", below?: ComponentChildren): void {
  openDialog((close) => (
    <>
      <header>
        <h2>{t("Your new access key")}</h2>
      </header>
      <div class="body">
        <p>{t("Copy this key now. You won't be able to see it again.")}</p>
        <Copyable label={t("Access key")} text={key} />
        {below}
      </div>
      <footer>
        <button type="button" class="button" onClick={() => close()}>{t("Close")}</button>
      </footer>
    </>
  ));
}
