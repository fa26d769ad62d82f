/** Helpers for the names and paths of uploads. */
import { normalizeName, numberedName } from "../../lib/free_names.ts";

export function dirname(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf("/")));
}

export function basename(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

export function joinPath(folder: string, name: string): string {
  return folder ? `${folder}/${name}` : name;
}

/** Reserve and return a name, adding a number if it's taken. `taken` contains normalised names. */
export function reserveName(name: string, taken: Set<string>): string {
  let free = name;
  for (let number = 2; taken.has(normalizeName(free)); number++) free = numberedName(name, number);
  taken.add(normalizeName(free));
  return free;
}

/** Replace a generic name with a timestamp. The clipboard and some cameras call every picture "image.png". */
export function timestampedName(name: string, at: Date): string {
  if (!/^image\.\w+$/i.test(name)) return name;
  const padTwoDigits = (value: number) => String(value).padStart(2, "0");
  const day = [at.getFullYear(), padTwoDigits(at.getMonth() + 1), padTwoDigits(at.getDate())].join("-");
  return `${day} ${padTwoDigits(at.getHours())}.${padTwoDigits(at.getMinutes())}.${padTwoDigits(at.getSeconds())}${
    name.slice(5).toLowerCase()
  }`;
}
