/** Sharing actions for the file and folder menu. */
import { t } from "../../lib/language.ts";
import { parse } from "../../lib/router.ts";
import { withLater } from "../../ui/lazy.tsx";
import { type Entry, type FileAction, listing } from "../files/index.ts";
import { copyLinkTo, toShareable } from "./links.ts";

type LazyExports = typeof import("./later.ts");

export function sharingActions(entries: Entry[]): FileAction[] {
  const [{ id }, n] = [entries[0], entries.length];
  const fileIds = entries.map((entry) => entry.id);
  const openDialog = () => withLater<LazyExports>(({ share }) => share(toShareable(entries)));
  const { place, parts: [albumId] } = parse(listing.value.path);
  const toAlbum: FileAction = {
    icon: "album",
    text: t("Add to album"),
    short: t("Album"),
    ...place === "photos" && { bar: "all", isCommon: true },
    run: () => withLater<LazyExports>(({ addToAlbum }) => addToAlbum(entries)),
  };
  // Other people's files can't be reshared, but they can be copied and then shared, or added to an album.
  if (entries.some(({ parent }) => parent.permission !== "own")) {
    const copy: FileAction = {
      icon: "share",
      text: t("Share a copy"),
      short: t("Share"),
      bar: "all",
      isCommon: true,
      run: () => withLater<LazyExports>(({ shareCopy }) => shareCopy(entries)),
    };
    return entries.every(({ media, kind }) => media && kind !== "pdf") ? [toAlbum, copy] : [copy];
  }
  const actions: (FileAction | false)[] = [
    { icon: "share", text: t("Share"), bar: "all", isCommon: true, run: openDialog },
    n === 1 && { icon: "link", text: t("Copy public link"), run: () => copyLinkTo(id, openDialog) },
    toAlbum,
    place === "albums" && {
      icon: "minus",
      text: t("Remove from album"),
      bar: "all",
      isCommon: true,
      short: t("Remove"),
      run: () => withLater<LazyExports>(({ removeFromAlbum }) => removeFromAlbum(albumId, fileIds)),
    },
  ];
  return actions.filter((action) => !!action);
}
