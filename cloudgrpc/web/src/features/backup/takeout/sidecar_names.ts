/**
 * Generates the names that Google Takeout may have given a photo's sidecar file.
 *
 * The gateway uses the same rules to date photos; they're explained in `core/photos/takeout.py`. The web app needs them
 * before anything is uploaded. Both implementations are tested against the cases in `side_names.json`.
 */
import { fileKind } from "../../../lib/kinds.ts";

const SUFFIX = ".supplemental-metadata";
// The minimum length in bytes, before ".json", of a name that Google has truncated.
const MIN_TRUNCATED_BYTES = 45;
// The maximum number of characters before ".json" in a name that Google has truncated.
const MAX_CUT_LETTERS = 51;
// The maximum number of suffixes such as "-edited" in one name, as in "a-EFFECTS-edited.jpg".
const MAX_EDITS = 2;
const STILL_EXTENSIONS = [".HEIC", ".heic", ".JPG", ".jpg"];

const FILENAME_PARTS = /^(.*?)(\(\d+\))?(\.[^.]*)?$/s;
// Matches "-edited" in "a-edited.jpg" and "a-edited(1).jpg".
const LAST_WORD = /-([\p{L}\p{M}][\p{L}\p{M} ]*)(?=(\(\d+\))?\.\w+$)/u;
// Google's own creations are named like edits in every language, but Google Photos shows them beside the original.
const CREATION = /^(effects|smile|mix|animation|collage|pano|motion|cinematic|twinkle|snow)$/i;

const utf8 = new TextEncoder();

/** A possible name for a photo's sidecar file. If it truncates the photo's name, it may match other photos too. */
export interface SidecarName {
  name: string;
  isTruncated: boolean;
}

/** Yield the possible names of a photo's sidecar file, most likely first. Names are in Unicode NFC form. */
export function* generateSidecarNames(name: string): Generator<SidecarName> {
  for (const [original, number] of getBaseNames(name)) {
    const uncut = original + SUFFIX;
    for (let length = uncut.length; length >= original.length; length--) {
      yield { name: `${uncut.slice(0, length)}${number}.json`, isTruncated: false };
    }
    for (let length = Math.min(original.length - 1, MAX_CUT_LETTERS); mayBeCut(original.slice(0, length)); length--) {
      yield { name: `${original.slice(0, length)}${number}.json`, isTruncated: true };
    }
  }
}

/**
 * Return whether a sidecar file with this `title` could belong to the photo.
 *
 * The title contains the full filename, so it distinguishes photos whose sidecar names are truncated to the same name.
 * Only letters and digits are compared, because Google replaces other characters.
 */
export function matchesTitle(name: string, title: string): boolean {
  const keepAlphanumerics = (text: string) => text.normalize("NFC").replace(/[^\p{L}\p{N}]/gu, "");
  const [own, ...originals] = uneditedNames(name).map((one) => keepAlphanumerics(getStem(one)));
  return keepAlphanumerics(title).startsWith(own) || originals.includes(keepAlphanumerics(getStem(title)));
}

/** Return what the names of a photo, its edited copies and its Live Photo video have in common. */
export function getShotName(name: string): string {
  const names = uneditedNames(name);
  return getStem(names[names.length - 1]);
}

/** Return the `getNameKey` of the photo that this one would be an edit of, or "" if it isn't named like one. */
export function getOriginalKey(name: string): string {
  const [, original] = uneditedNames(name);
  return original && !CREATION.test(LAST_WORD.exec(name)?.[1] ?? "") ? getNameKey(original) : "";
}

/** Return a name without its file extension, which an edit may change. */
export function getNameKey(name: string): string {
  const [, stem, number = ""] = FILENAME_PARTS.exec(name) ?? [];
  return stem + number;
}

/** Return the names that a sidecar file's name may be based on, each with a duplicate number such as "(1)". */
function getBaseNames(name: string): [string, string][] {
  return uneditedNames(name).flatMap((unedited): [string, string][] => {
    const [, stem, number = "", ending = ""] = FILENAME_PARTS.exec(unedited) ?? [];
    // A Live Photo's video shares the still image's sidecar file, and an edited copy may be in a different format.
    const stillEndings = fileKind(name) === "video" || unedited !== name ? STILL_EXTENSIONS : [];
    const numbered = [ending, ...stillEndings, ""].map((one): [string, string] => [stem + one, number]);
    return [[unedited, ""], ...numbered, [stem + number, ""]];
  });
}

/** Return the name, followed by the names of any originals that it could be an edited copy of. */
function uneditedNames(name: string): string[] {
  const names = [name];
  // In a long name, Google truncates the word too.
  const minLetters = mayBeCut(name) ? 1 : 2;
  while (names.length <= MAX_EDITS) {
    const edited = names[names.length - 1];
    const last = LAST_WORD.exec(edited);
    if (!last?.index || last[1].length < minLetters) break;
    names.push(edited.replace(LAST_WORD, ""));
  }
  return names;
}

function getStem(name: string): string {
  return FILENAME_PARTS.exec(name)?.[1] ?? name;
}

function mayBeCut(stem: string): boolean {
  return utf8.encode(stem).length >= MIN_TRUNCATED_BYTES;
}
