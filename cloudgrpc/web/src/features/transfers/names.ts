/** Helpers for the names and paths of uploads. */
import { compared, numbered } from "../../lib/free_names.ts";

export function folderOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf("/")));
}

export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

export function joined(folder: string, name: string): string {
  return folder ? `${folder}/${name}` : name;
}

/** Reserve and return a name, adding a number if it's taken. `taken` contains normalised names. */
export function takeName(name: string, taken: Set<string>): string {
  let free = name;
  for (let number = 2; taken.has(compared(free)); number++) free = numbered(name, number);
  taken.add(compared(free));
  return free;
}

/** Replace a generic name with a timestamp. The clipboard and some cameras call every picture "image.png". */
export function momentName(name: string, at: Date): string {
  if (!/^image\.\w+$/i.test(name)) return name;
  const two = (value: number) => String(value).padStart(2, "0");
  const day = [at.getFullYear(), two(at.getMonth() + 1), two(at.getDate())].join("-");
  return `${day} ${two(at.getHours())}.${two(at.getMinutes())}.${two(at.getSeconds())}${name.slice(5).toLowerCase()}`;
}
