/** Name the items that others lose with an account, for the web app and the admin console. */
import { withoutMarks } from "./direction_marks.ts";
import { msg, t, translate } from "./language.ts";
import type { DependentItem } from "./rpc_types.ts";

const LABELS = {
  unsynced: msg("Changes left behind after a transfer"),
  file: msg("Shared file"),
  folder: msg("Share not yet active"),
  file_request: msg("File request"),
  link: msg("Public link"),
  album: msg("Public album"),
} as const;

export function formatPath({ path = "" }: Pick<DependentItem, "path">): string {
  return path ? withoutMarks(path.replace(/^\/(?=.)/, "")) : t("Photos");
}

export function describeKind({ kind }: DependentItem): string {
  return translate(LABELS[kind as keyof typeof LABELS]);
}
