/** What can be done with files: one list for the menu, the selection's bar and the preview. */
import { address, go, pathTo } from "../../../lib/router.ts";
import { type MenuItem, openMenu, type Point } from "../../../ui/menu.tsx";
import { FileName, KindIcon } from "../../../ui/parts.tsx";
import { listing, shownIds } from "../browse/listing.ts";
import { all, renaming, selection } from "../browse/selection.ts";
import { askForName } from "../dialogs/name.tsx";
import { addressOf, type Entry, isChangeable } from "../entries.ts";
import { t } from "../words.ts";
import { remove, rename } from "./changes.ts";
import { download } from "./download.ts";
import { copy, move } from "./placing.ts";

export interface Action extends MenuItem {
  /** On which screens it has a button in the selection's bar. */
  bar?: "all" | "wide";
}

let sharingActions: (entry: Entry) => Action[] = () => [];

/** Set the actions that share one of the person's own files or folders. */
export function offerSharing(actions: typeof sharingActions): void {
  sharingActions = actions;
}

export function offeredFor(entries: Entry[]): Action[][] {
  const { place } = address.value;
  const one = entries.length === 1 && entries[0];
  const [mayChange, isInList] = [entries.every(isChangeable), place !== "preview"];
  const own = one && one.parent.permission === "own" && one;
  const groups: (Action | false)[][] = [
    [
      { icon: "download", text: t("Download"), bar: "all", run: () => download(entries) },
      ...own ? sharingActions(own) : [],
      one && place === "search" &&
      { icon: "folder", text: t("Open its folder"), run: () => go(pathTo(one.parent.names, one.parent.base)) },
    ],
    [
      one && mayChange && { icon: "rename", text: t("Rename"), key: "F2", run: () => beginRenaming(one) },
      mayChange && { icon: "move", text: t("Move"), bar: "all", run: () => move(entries) },
      { icon: "copy", text: t("Copy"), bar: "wide", run: () => copy(entries) },
      one && !one.isFolder && isInList &&
      {
        icon: "clock",
        text: t("Details and versions"),
        run: () => go(`${addressOf(one, listing.value.path)}&details=1`),
      },
      isInList &&
      { icon: "check", text: t("Select all"), run: () => selection.value = all(selection.value, shownIds.value) },
    ],
    [mayChange && { icon: "trash", text: t("Delete"), key: t("Del"), bar: "all", run: () => remove(entries) }],
  ];
  return groups.map((group) => group.filter((action) => !!action));
}

export function openActions(place: Element | Point, entries: Entry[]): void {
  const [{ name, kind, isFolder }, n] = [entries[0], entries.length];
  const label = n > 1 ? t("{n} selected", { n }) : name;
  const title = n > 1 ? <span>{label}</span> : (
    <>
      <KindIcon kind={kind} />
      <FileName name={name} isFolder={isFolder} />
    </>
  );
  openMenu(place, label, offeredFor(entries), title);
}

/** Edit the name in its row, or in a dialog where there is no row. */
export function beginRenaming(entry: Entry): void {
  if (address.value.place === "preview") {
    askForName({ title: t("Rename"), button: t("Rename"), name: entry.name, use: (name) => rename(entry, name) });
    return;
  }
  selection.value = { ...selection.value, current: entry.id }; // the current row is drawn even out of view
  renaming.value = entry.id;
}
