/**
 * The actions available for files, shared by the menu, the selection bar and the preview.
 *
 * A file can have fifteen actions, so all three show the common ones and put the rest behind an extra tap.
 */
import { plural, t } from "../../../lib/language.ts";
import { address, go, pathTo } from "../../../lib/router.ts";
import { withLater } from "../../../ui/lazy.tsx";
import { type MenuItem, openMenu, type Point } from "../../../ui/menu.tsx";
import { FileName, KindIcon } from "../../../ui/parts.tsx";
import { isFolderList, listing } from "../browse/listing.ts";
import { renaming, selection } from "../browse/selection.ts";
import { selectAll, selectDays } from "../browse/timeline_reading.ts";
import { askForName } from "../dialogs/name.tsx";
import { addressOf, type Entry, isChangeable, withMotions } from "../entries.ts";
import { markFavourites, remove, rename } from "./changes.ts";
import { download, follow } from "./download.ts";

type Later =
  & typeof import("./elsewhere.ts")
  & typeof import("../dating/date.tsx")
  & typeof import("../hiding/hiding.ts");

export interface Action extends MenuItem {
  /** The screen sizes on which the action has a button in the selection bar. */
  bar?: "all" | "wide";
  /** A shorter label for that button, if `text` is too long. */
  short?: string;
  /** Whether a long menu shows the action directly, rather than under "More options". */
  isCommon?: boolean;
}

/** Menus with up to this many actions aren't split, because that would barely shorten them. */
const MAX_UNSPLIT_ACTIONS = 7;

let sharingActions: (entries: Entry[]) => Action[] = () => [];

/** Register the function that provides the sharing actions for files and folders. */
export function offerSharing(actions: typeof sharingActions): void {
  sharingActions = actions;
}

/** Return the sharing actions for the entries, most common first. */
export function sharingOf(entries: Entry[]): Action[] {
  return sharingActions(entries);
}

export function favouriteOf(entries: Entry[]): Action {
  const isFavourite = entries.every((entry) => entry.isFavourite);
  const text = t(isFavourite ? "Remove from favourites" : "Add to favourites");
  return { icon: "star", text, isCommon: true, run: () => markFavourites(entries, !isFavourite) };
}

function canBeHidden({ parent, isFolder, media, kind }: Entry): boolean {
  return parent.permission === "own" && (isFolder || (!!media && kind !== "pdf"));
}

function hidingOf(entries: Entry[]): Action {
  const isHidden = entries.every((entry) => entry.isHidden);
  return {
    icon: isHidden ? "photos" : "hidden",
    text: t(isHidden ? "Show in Photos" : "Hide from Photos"),
    isCommon: isHidden,
    run: () => withLater<Later>((later) => later.setHidden(entries, !isHidden)),
  };
}

export function offeredFor(entries: Entry[]): Action[][] {
  const { place } = address.value;
  const one = entries.length === 1 && entries[0];
  const [mayChange, isInList] = [entries.every(isChangeable), place !== "preview"];
  // On phones, those pages need the space for the album button.
  const isInFolders = place !== "photos" && place !== "albums";
  const move = () => withLater<Later>((later) => later.move(withMotions(entries)));
  const copy = () => withLater<Later>((later) => later.copy(withMotions(entries)));
  const groups: (Action | false)[][] = [
    [
      { icon: "download", text: t("Download"), bar: "all", isCommon: true, run: () => download(entries) },
      one && !!one.media?.hasPreview && /\.(hei[cf]|hif)$/i.test(one.name) &&
      { icon: "photos", text: t("Download as JPEG"), run: () => follow(`/jpegs/${one.id}?version=${one.version}`) },
      ...sharingOf(entries),
      favouriteOf(entries),
      one && isInList && !isFolderList(listing.value.path) &&
      { icon: "folder", text: t("Show in folder"), run: () => go(pathTo(one.parent.names, one.parent.base)) },
    ],
    [
      one && mayChange &&
      { icon: "rename", text: t("Rename"), key: "F2", isCommon: isInFolders, run: () => beginRenaming(one) },
      mayChange &&
      { icon: "move", text: t("Move"), bar: isInFolders ? "all" : "wide", isCommon: isInFolders, run: move },
      { icon: "copy", text: t("Copy"), bar: "wide", run: copy },
      mayChange && entries.every(({ media, kind }) => media && kind !== "pdf") &&
      { icon: "clock", text: t("Change date"), run: () => withLater<Later>((later) => later.changeDate(entries)) },
      entries.every(canBeHidden) && hidingOf(entries),
      one && !one.isFolder && isInList &&
      {
        icon: "clock",
        text: t("Details and versions"),
        run: () => go(`${addressOf(one, listing.value.path)}&details=1`),
      },
      place === "photos" && { icon: "check", text: t("Select whole day"), run: () => selectDays(entries) },
      isInList && { icon: "check", text: t("Select all"), run: selectAll },
    ],
    [
      mayChange &&
      // Translators: "Del" is the Delete key on the keyboard.
      { icon: "trash", text: t("Delete"), key: t("Del"), bar: "all", isCommon: true, run: () => remove(entries) },
    ],
  ];
  return groups.map((group) => group.filter((action) => !!action));
}

/** Open the action menu for the entries. A long menu shows only the common actions and "More options". */
export function openActions(place: Element | Point, entries: Entry[]): void {
  const groups = offeredFor(entries);
  if (groups.flat().length <= MAX_UNSPLIT_ACTIONS) return openMenuOf(place, entries, groups);
  const isCommon = (action: Action) => !!action.isCommon;
  const more = { icon: "more", text: t("More options"), run: () => openOtherActions(place, entries, isCommon) };
  openMenuOf(place, entries, [...groups.map((group) => group.filter(isCommon)), [more]]);
}

/** Open a menu of the remaining actions. `isOffered` identifies those that the caller already shows. */
export function openOtherActions(
  place: Element | Point,
  entries: Entry[],
  isOffered: (action: Action) => boolean,
): void {
  const groups = offeredFor(entries).map((group) => group.filter((action) => !isOffered(action)));
  openMenuOf(place, entries, groups);
}

/** Open a menu titled with the entry's name, or with the number of entries if there are several. */
function openMenuOf(place: Element | Point, entries: Entry[], groups: MenuItem[][]): void {
  const [{ name, kind, isFolder }, n] = [entries[0], entries.length];
  const label = n > 1 ? t(plural("{n} selected", "{n} selected"), { n }) : name;
  const title = n > 1 ? <span>{label}</span> : (
    <>
      <KindIcon kind={kind} />
      <FileName name={name} isFolder={isFolder} />
    </>
  );
  openMenu(place, label, groups, title);
}

/** Start renaming inline, or in a dialog on pages that don't list file names. */
export function beginRenaming(entry: Entry): void {
  if (["preview", "photos", "albums"].includes(address.value.place)) {
    askForName({ title: t("Rename"), button: t("Rename"), name: entry.name, use: (name) => rename(entry, name) });
    return;
  }
  selection.value = { ...selection.value, current: entry.id }; // The current row is rendered even off screen.
  renaming.value = entry.id;
}
