/** Show and open the paths in a team's drive, which start with the team folder or Managers only. */
import { t } from "./language.ts";
import { pathTo } from "./router.ts";
import type { Team } from "./team_names.ts";

const MANAGERS_FOLDER_NAME = "Managers only";

const MANAGERS_PATH = /^((?:shared:[^/]+)?\/?)Managers only(?=\/|$)/;

/** Translate the first folder of a path in a team's drive. */
export function translateTeamPath(path: string): string {
  return path.replace(MANAGERS_PATH, (_, start) => start + t("Managers only"));
}

export function isInManagersFolder(path: string): boolean {
  return MANAGERS_PATH.test(path);
}

/** Return a path as it should be shown. `team` is the drive's owner, or undefined for the user's own drive. */
export function formatPath(team: Team | undefined, path = ""): string {
  return team ? translateTeamPath(path) : path;
}

/** Return the URL of a folder in the user's drive or a team's. A manager opens it through their own shares. */
export function getFolderUrl(team: Team | undefined, names: string[]): string {
  if (!team) return pathTo(names);
  const [top, ...below] = names;
  return pathTo(below, `/shared/${top === MANAGERS_FOLDER_NAME ? team.managersFolderId : team.folderId}`);
}
