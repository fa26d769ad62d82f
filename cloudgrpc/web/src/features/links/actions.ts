/** What the menu of a file or folder offers for sharing it. */
import { withLater } from "../../ui/lazy.tsx";
import type { Action, Entry } from "../files/index.ts";
import { copyLinkTo } from "./links.ts";
import { t } from "./words.ts";

export function sharingActions(entry: Entry): Action[] {
  const openDialog = () => withLater<typeof import("./later.ts")>(({ share }) => share(entry));
  return [
    { icon: "people", text: t("Share"), bar: "wide", run: openDialog },
    { icon: "link", text: t("Copy a public link"), run: () => copyLinkTo(entry, openDialog) },
  ];
}
