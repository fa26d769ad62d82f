/** Sharing actions for the file and folder menu. */
import { plural, t } from "../../lib/language.ts";
import { parse } from "../../lib/router.ts";
import { withLater } from "../../ui/lazy.tsx";
import { type Entry, type FileAction, listing } from "../files/index.ts";
import { copyLinkTo, type Shareable } from "./links.ts";

type Later = typeof import("./later.ts");

export function sharingActions(entries: Entry[]): FileAction[] {
  const [{ id, name, isFolder }, n] = [entries[0], entries.length];
  const fileIds = entries.map((entry) => entry.id);
  const subject: Shareable = n > 1
    ? { fileIds, name: t(plural("{n} selected", "{n} selected"), { n }) }
    : { fileId: id, name, isFolder };
  const openDialog = () => withLater<Later>(({ share }) => share(subject));
  const { place, parts: [albumId] } = parse(listing.value.path);
  const toAlbum: FileAction = {
    icon: "album",
    text: t("Add to album"),
    short: t("Album"),
    ...place === "photos" && { bar: "all", isCommon: true },
    run: () => withLater<Later>(({ addToAlbum }) => addToAlbum(entries)),
  };
  // Other people's files can't be reshared, but their photos can be copied into an album.
  if (entries.some(({ parent }) => parent.permission !== "own")) {
    return entries.every(({ media, kind }) => media && kind !== "pdf") ? [toAlbum] : [];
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
      run: () => withLater<Later>(({ removeFromAlbum }) => removeFromAlbum(albumId, fileIds)),
    },
  ];
  return actions.filter((action) => !!action);
}
