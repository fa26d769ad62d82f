/**
 * Classifies the files in an unpacked Google Takeout export by reading its JSON files.
 *
 * Google creates a folder for each year, and together these contain every photo. It also creates a folder for each
 * album, containing duplicates of the album's photos. Next to each photo is a sidecar file with its date, plus
 * `trashed` if the photo was deleted. Each album folder has a file with the album's title. Folder names are in the
 * user's language, so we rely on them as little as possible.
 */
import { fileKind, isPhoto } from "../../../lib/kinds.ts";
import type { Item } from "../staged_files.ts";
import { generateSidecarNames, getNameKey, getOriginalKey, getShotName, matchesTitle } from "./sidecar_names.ts";

// Matches the gateway's size limit for sidecar files.
const MAX_JSON_BYTES = 1 << 20;
// An album's metadata file is named in the user's language, so it's recognised by its fields: either just a title, or a
// title and one of these.
const ALBUM_FIELDS = ["albumData", "description", "access", "date", "enrichments", "sharedAlbumComments"];
// Some exports also give year folders a title, such as "Photos from 2019" or "Photos de 2019".
const YEAR_TITLE = /^(Ph|F)otos?\s(from|de|del|von)\s\d{4}$/;
// Files in this folder count as locked even if their sidecar files are missing.
const IN_LOCKED_FOLDER = /(^|\/)(Locked\sFolder|Dossier\sverrouillé)\//i;
// Matches the gateway's limit for timestamps.
const MAX_TIMESTAMP_S = 2 ** 33;

/** A photo's metadata, read from its sidecar file. */
export interface PhotoMetadata {
  /** An RFC 3339 timestamp, or "". */
  takenAt: string;
  isArchived: boolean;
  isFavourite: boolean;
  caption: string;
  people: string[];
  /** Where Google shows the photo, or 0 and 0. The user may have set this in Google Photos. */
  latitude: number;
  longitude: number;
}

export interface Album {
  title: string;
  photos: Item[];
}

export interface Contents {
  /**
   * The photos that aren't trashed, possibly including duplicates. Album photos come last, so the copy in a year folder
   * comes first.
   */
  photos: Item[];
  /** The sidecar file for each photo that has a readable one. */
  sideFiles: Map<Item, Item>;
  facts: Map<Item, PhotoMetadata>;
  /** The edited copy of each photo that has one. Google Photos only shows the edit, but exports both. */
  edits: Map<Item, Item>;
  /** The files in Google's Locked Folder. */
  locked: Set<Item>;
  albums: Album[];
  trashed: Item[];
  /** Sidecar files and album metadata files that are unreadable or invalid. */
  unreadable: Item[];
  /** All other files, including sidecar files whose photos are in another part of the export. */
  others: Item[];
}

/** The fields we use from sidecar and album files. Older exports nest the album's title in `albumData`. */
interface JsonFields {
  photoTakenTime?: { timestamp?: unknown };
  trashed?: unknown;
  archived?: unknown;
  inLockedFolder?: unknown;
  favorited?: unknown;
  description?: unknown;
  people?: unknown;
  geoData?: { latitude?: unknown; longitude?: unknown };
  title?: unknown;
  albumData?: { title?: unknown };
}

/** A photo, and its sidecar file if it has one. */
interface MatchedPhoto {
  name: string;
  item: Item;
  side?: Item;
  fields?: JsonFields;
}

export async function readContents(items: Item[]): Promise<Contents> {
  const contents: Contents = {
    photos: [],
    sideFiles: new Map(),
    facts: new Map(),
    edits: new Map(),
    locked: new Set(items.filter(({ path }) => IN_LOCKED_FOLDER.test(path.normalize("NFC")))),
    albums: [],
    trashed: [],
    unreadable: [],
    others: [],
  };
  for (const files of groupByFolder(items)) await addFolder(contents, files);
  // Google's index page lists every file, including the locked ones.
  const index = contents.others.find(({ file }) => file.name === "archive_browser.html");
  if (index && contents.locked.size) contents.locked.add(index);
  const inAlbums = new Set(contents.albums.flatMap(({ photos }) => photos));
  contents.photos = [...contents.photos.filter((photo) => !inAlbums.has(photo)), ...inAlbums];
  return contents;
}

/** Add one folder's files to `contents`. `files` is keyed by filename. */
async function addFolder(contents: Contents, files: Map<string, Item>): Promise<void> {
  const others = new Set(files.values());
  const unreadable = new Set<Item>();
  const photos: Item[] = [];
  const matched = await withSideFiles(files);
  for (const [original, edit] of findEdits(matched)) contents.edits.set(original, edit);
  for (const { name, item, side, fields } of matched) {
    others.delete(item);
    if (side) others.delete(side);
    if (fields && isTrashed(name, fields)) {
      contents.trashed.push(item);
      continue;
    }
    photos.push(item);
    contents.photos.push(item);
    if (fields) contents.facts.set(item, parseMetadata(fields));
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
    // Any of these could be the album's metadata file.
    for (const item of broken) {
      others.delete(item);
      unreadable.add(item);
    }
  }
  for (const item of unreadable) contents.unreadable.push(item);
  for (const item of others) contents.others.push(item);
}

/** Yield each original with its edit, which shares its sidecar file. A file that has its own is a separate photo. */
function* findEdits(photos: MatchedPhoto[]): Generator<[Item, Item]> {
  // The kind keeps a Live Photo's video from being taken for the original of its edited picture.
  const withKind = (name: string, key: string) => `${fileKind(name) === "video"}/${key}`;
  const edits = new Map(photos.map((photo) => [withKind(photo.name, getOriginalKey(photo.name)), photo]));
  for (const { name, item, side } of photos) {
    const edit = edits.get(withKind(name, getNameKey(name)));
    // Hiding a photo also hides its duplicates, so an edit that changed nothing would disappear with its original.
    if (side && edit?.side === side && edit.item.file.size !== item.file.size) yield [item, edit.item];
  }
}

function parseMetadata(
  { photoTakenTime, archived, favorited, description, people, geoData }: JsonFields,
): PhotoMetadata {
  const seconds = Number(photoTakenTime?.timestamp);
  const names: unknown[] = Array.isArray(people) ? people.map((person) => person?.name) : [];
  return {
    takenAt: Math.abs(seconds) < MAX_TIMESTAMP_S ? new Date(seconds * 1000).toISOString() : "",
    isArchived: archived === true,
    isFavourite: favorited === true,
    caption: cleanText(description),
    people: names.map(cleanText).filter(Boolean),
    latitude: Number(geoData?.latitude) || 0,
    longitude: Number(geoData?.longitude) || 0,
  };
}

/** Return the value as text, without lone surrogates, which would make the gateway reject the whole request. */
function cleanText(value: unknown): string {
  return typeof value === "string" ? value.replace(/\p{Cs}/gu, "") : "";
}

/**
 * Return whether a sidecar file marks this photo as trashed.
 *
 * If the sidecar file might belong to a different photo, return false so that this photo is imported.
 */
function isTrashed(photoName: string, { trashed, title }: JsonFields): boolean {
  if (trashed !== true) return false;
  return typeof title !== "string" || matchesTitle(photoName, title);
}

/**
 * Return a folder's photos with their sidecar files. If a sidecar file's truncated name matches several different
 * shots, its title decides which one it's used for.
 */
async function withSideFiles(files: Map<string, Item>): Promise<MatchedPhoto[]> {
  const photos = [...files]
    .filter(([, item]) => item.aside !== "hidden" && isPhoto(item.file))
    .map(([name, item]) => ({ name, item, ...findSidecar(name, files) }));
  const shotsBySide = new Map<Item | undefined, Set<string>>();
  for (const { name, side } of photos) {
    shotsBySide.set(side, (shotsBySide.get(side) ?? new Set()).add(getShotName(name)));
  }

  const matched: MatchedPhoto[] = [];
  for (const { name, item, side, isTruncated } of photos) {
    const fields = side && await readJson(side);
    const isAmbiguous = isTruncated && shotsBySide.get(side)?.size !== 1;
    const isNamedInTitle = typeof fields?.title === "string" && matchesTitle(name, fields.title);
    matched.push(isAmbiguous && !isNamedInTitle ? { name, item } : { name, item, side, fields });
  }
  return matched;
}

function findSidecar(photoName: string, files: Map<string, Item>): { side?: Item; isTruncated: boolean } {
  for (const { name, isTruncated } of generateSidecarNames(photoName)) {
    if (files.has(name)) return { side: files.get(name), isTruncated };
  }
  return { isTruncated: false };
}

/** Return the first JSON file that describes an album, and the files before it that can't be parsed. */
async function findAlbumFile(items: Item[]): Promise<{ album?: { item: Item; title: string }; broken: Item[] }> {
  const broken: Item[] = [];
  for (const item of items) {
    const fields = await readJson(item);
    if (!fields) broken.push(item);
    else if (describesAlbum(fields)) return { album: { item, title: getAlbumTitle(fields) }, broken };
  }
  return { broken };
}

function describesAlbum(fields: JsonFields): boolean {
  if (fields.photoTakenTime || typeof (fields.albumData?.title ?? fields.title) !== "string") return false;
  const keys = Object.keys(fields);
  return keys.length === 1 || keys.some((key) => ALBUM_FIELDS.includes(key));
}

/** Return an album's title, or "" for year folders and the untitled albums Google creates for conversations. */
function getAlbumTitle(fields: JsonFields): string {
  const title = fields.albumData?.title ?? fields.title;
  return typeof title === "string" && !YEAR_TITLE.test(title) ? title.trim() : "";
}

async function readJson({ file }: Item): Promise<JsonFields | undefined> {
  if (file.size > MAX_JSON_BYTES) return;
  try {
    return JSON.parse(await file.text()) ?? undefined;
  } catch {
    return undefined;
  }
}

/** Group files by folder, keyed by filename. Sort them by path so that the browser's order doesn't matter. */
function groupByFolder(items: Item[]): Map<string, Item>[] {
  const folders = new Map<string, Map<string, Item>>();
  for (const item of [...items].sort((one, other) => one.path < other.path ? -1 : 1)) {
    const folder = item.path.slice(0, item.path.lastIndexOf("/") + 1);
    const files = folders.get(folder) ?? new Map<string, Item>();
    // macOS stores accented characters in decomposed form.
    files.set(item.file.name.normalize("NFC"), item);
    folders.set(folder, files);
  }
  return [...folders.values()];
}
