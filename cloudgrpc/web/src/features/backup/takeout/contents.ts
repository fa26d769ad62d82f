/**
 * Sort the files of an unpacked Google Takeout, by reading its JSON files.
 *
 * Google writes a folder for each year, which has every photo, and a folder for each album, which repeats its photos.
 * Beside a photo lies a side file with its date, and with `trashed` if it was deleted. An album's folder has a file
 * with the album's title. The folders are named in the person's language, so their names decide almost nothing.
 */
import { isPhoto } from "../../../lib/kinds.ts";
import type { Item } from "../kept.ts";
import { fitsTitle, shotOf, sideNamesOf } from "./side_names.ts";

// The gateway reads no larger side file either.
const MAX_JSON_BYTES = 1 << 20;
// An album's file is named in the user's language, so it's recognised by having a title alone or with one of these.
const ALBUM_FIELDS = ["albumData", "description", "access", "date", "enrichments", "sharedAlbumComments"];
// Some exports give the folder of a year a title too, such as "Photos from 2019" or "Photos de 2019".
const YEAR_TITLE = /^(Ph|F)otos?\s(from|de|del|von)\s\d{4}$/;
// This folder marks its files as locked even if their side files are missing.
const IN_LOCKED_FOLDER = /(^|\/)(Locked\sFolder|Dossier\sverrouillé)\//i;
// The gateway takes no larger timestamp either.
const MAX_TIMESTAMP_S = 2 ** 33;

/** What a side file says about its photo. */
export interface Facts {
  /** The moment as RFC 3339, or "". */
  takenAt: string;
  isArchived: boolean;
  isFavourite: boolean;
  caption: string;
  people: string[];
}

export interface Album {
  title: string;
  photos: Item[];
}

export interface Contents {
  /** These are not trashed, and may repeat each other. Those of albums come last, so a year's copy is the first. */
  photos: Item[];
  /** The readable side file of each photo that has one. */
  sideFiles: Map<Item, Item>;
  facts: Map<Item, Facts>;
  /** The files of Google's Locked Folder. */
  locked: Set<Item>;
  albums: Album[];
  trashed: Item[];
  /** Side files and files of albums that cannot be read or make no sense. */
  unreadable: Item[];
  /** All else, also a side file whose photo is in another part of the export. */
  others: Item[];
}

/** The fields that are used of both kinds of JSON file. Older exports wrap an album's title in `albumData`. */
interface Fields {
  photoTakenTime?: { timestamp?: unknown };
  trashed?: unknown;
  archived?: unknown;
  inLockedFolder?: unknown;
  favorited?: unknown;
  description?: unknown;
  people?: unknown;
  title?: unknown;
  albumData?: { title?: unknown };
}

/** A photo, and its side file if it has one. */
interface Matched {
  name: string;
  item: Item;
  side?: Item;
  fields?: Fields;
}

export async function contentsOf(items: Item[]): Promise<Contents> {
  const contents: Contents = {
    photos: [],
    sideFiles: new Map(),
    facts: new Map(),
    locked: new Set(items.filter(({ path }) => IN_LOCKED_FOLDER.test(path.normalize("NFC")))),
    albums: [],
    trashed: [],
    unreadable: [],
    others: [],
  };
  for (const files of byFolder(items)) await addFolder(contents, files);
  // Google's table of contents names every file, also the locked ones.
  const index = contents.others.find(({ file }) => file.name === "archive_browser.html");
  if (index && contents.locked.size) contents.locked.add(index);
  const inAlbums = new Set(contents.albums.flatMap(({ photos }) => photos));
  contents.photos = [...contents.photos.filter((photo) => !inAlbums.has(photo)), ...inAlbums];
  return contents;
}

/** Add the files of one folder, which are given by their names. */
async function addFolder(contents: Contents, files: Map<string, Item>): Promise<void> {
  const others = new Set(files.values());
  const unreadable = new Set<Item>();
  const photos: Item[] = [];
  for (const { name, item, side, fields } of await withSideFiles(files)) {
    others.delete(item);
    if (side) others.delete(side);
    if (fields && isTrashed(name, fields)) {
      contents.trashed.push(item);
      continue;
    }
    photos.push(item);
    contents.photos.push(item);
    if (fields) contents.facts.set(item, factsOf(fields));
    if (fields?.inLockedFolder === true) contents.locked.add(item);
    if (!side) continue;
    if (fields?.photoTakenTime?.timestamp) contents.sideFiles.set(item, side);
    else unreadable.add(side);
  }

  const jsonFiles = [...others].filter(({ file }) => file.name.endsWith(".json") && file.size <= MAX_JSON_BYTES);
  const { album, broken } = await findAlbumFile(jsonFiles);
  if (album) {
    others.delete(album.item);
    if (album.title && photos.length) contents.albums.push({ title: album.title, photos });
  } else if (photos.length) {
    // Any of these may have been the album's file.
    for (const item of broken) {
      others.delete(item);
      unreadable.add(item);
    }
  }
  for (const item of unreadable) contents.unreadable.push(item);
  for (const item of others) contents.others.push(item);
}

function factsOf({ photoTakenTime, archived, favorited, description, people }: Fields): Facts {
  const seconds = Number(photoTakenTime?.timestamp);
  const names: unknown[] = Array.isArray(people) ? people.map((person) => person?.name) : [];
  return {
    takenAt: Math.abs(seconds) < MAX_TIMESTAMP_S ? new Date(seconds * 1000).toISOString() : "",
    isArchived: archived === true,
    isFavourite: favorited === true,
    caption: textOf(description),
    people: names.map(textOf).filter(Boolean),
  };
}

/** Half of a surrogate pair is dropped, because the gateway would refuse the whole call for it. */
function textOf(value: unknown): string {
  return typeof value === "string" ? value.replace(/\p{Cs}/gu, "") : "";
}

/** Return whether a side file marks this photo as trashed. If it may belong to another photo, this one is imported. */
function isTrashed(photoName: string, { trashed, title }: Fields): boolean {
  if (trashed !== true) return false;
  return typeof title !== "string" || fitsTitle(photoName, title);
}

/** Return a folder's photos with their side files. A side file that fits several photos needs a title to choose one. */
async function withSideFiles(files: Map<string, Item>): Promise<Matched[]> {
  const photos = [...files]
    .filter(([, item]) => item.aside !== "hidden" && isPhoto(item.file))
    .map(([name, item]) => ({ name, item, ...findSideFile(name, files) }));
  const shotsBySide = new Map<Item | undefined, Set<string>>();
  for (const { name, side } of photos) shotsBySide.set(side, (shotsBySide.get(side) ?? new Set()).add(shotOf(name)));

  const matched: Matched[] = [];
  for (const { name, item, side, isTruncated } of photos) {
    const fields = side && await fieldsOf(side);
    const isAmbiguous = isTruncated && shotsBySide.get(side)?.size !== 1;
    const isNamedInTitle = typeof fields?.title === "string" && fitsTitle(name, fields.title);
    matched.push(isAmbiguous && !isNamedInTitle ? { name, item } : { name, item, side, fields });
  }
  return matched;
}

function findSideFile(photoName: string, files: Map<string, Item>): { side?: Item; isTruncated: boolean } {
  for (const { name, isTruncated } of sideNamesOf(photoName)) {
    if (files.has(name)) return { side: files.get(name), isTruncated };
  }
  return { isTruncated: false };
}

/** Return the first JSON file that describes an album, and the files before it that can't be parsed. */
async function findAlbumFile(items: Item[]): Promise<{ album?: { item: Item; title: string }; broken: Item[] }> {
  const broken: Item[] = [];
  for (const item of items) {
    const fields = await fieldsOf(item);
    if (!fields) broken.push(item);
    else if (describesAlbum(fields)) return { album: { item, title: titleOf(fields) }, broken };
  }
  return { broken };
}

function describesAlbum(fields: Fields): boolean {
  if (fields.photoTakenTime || typeof (fields.albumData?.title ?? fields.title) !== "string") return false;
  const keys = Object.keys(fields);
  return keys.length === 1 || keys.some((key) => ALBUM_FIELDS.includes(key));
}

/** Return an album's title, or "" for a year and for the untitled albums that Google makes of conversations. */
function titleOf(fields: Fields): string {
  const title = fields.albumData?.title ?? fields.title;
  return typeof title === "string" && !YEAR_TITLE.test(title) ? title.trim() : "";
}

async function fieldsOf({ file }: Item): Promise<Fields | undefined> {
  if (file.size > MAX_JSON_BYTES) return;
  try {
    return JSON.parse(await file.text()) ?? undefined;
  } catch {
    return undefined;
  }
}

/** Return the files of each folder by their names. The order is that of the paths, whatever order the browser gave. */
function byFolder(items: Item[]): Map<string, Item>[] {
  const folders = new Map<string, Map<string, Item>>();
  for (const item of [...items].sort((one, other) => one.path < other.path ? -1 : 1)) {
    const folder = item.path.slice(0, item.path.lastIndexOf("/") + 1);
    const files = folders.get(folder) ?? new Map<string, Item>();
    // A Mac decomposes the accents in names.
    files.set(item.file.name.normalize("NFC"), item);
    folders.set(folder, files);
  }
  return [...folders.values()];
}
