/**
 * The destination folders for a batch of uploads. Looks up existing folders and their contents, and creates the rest.
 */
import { ApiError } from "../../lib/api.ts";
import { normalizeName, numberedName, numberedPrefix } from "../../lib/free_names.ts";
import type { Drive, ExistingItem } from "../files/index.ts";
import { basename, dirname, joinPath, reserveName } from "./names.ts";

export class Folders {
  private readonly ids = new Map<string, Promise<string>>();

  constructor(readonly rootId: string, private readonly drive: Drive) {}

  /**
   * Return the existing entries that conflict with the given files, keyed by path.
   *
   * Existing folders are reused, so they don't count as conflicts. `emptyFolders` lists the paths of empty folders.
   */
  async survey(files: Iterable<string>, emptyFolders: Iterable<string> = []): Promise<Map<string, ExistingItem>> {
    const names = namesByFolder([...files, ...emptyFolders]);
    const isWantedFolder = (path: string) => names.has(path);
    for (const path of emptyFolders) names.set(path, names.get(path) ?? new Set());
    const taken = new Map<string, ExistingItem>();
    const scanFolder = async (folder: string, id: string): Promise<void> => {
      const wanted = [...names.get(folder) ?? []];
      const found = wanted.length ? await this.drive.find(id, wanted) : new Map<string, ExistingItem>();
      await Promise.all(wanted.map((name) => {
        const [path, existing] = [joinPath(folder, name), found.get(normalizeName(name))];
        if (!existing) return;
        if (!isWantedFolder(path)) taken.set(path, existing);
        else if (existing.isFolder) {
          this.ids.set(path, Promise.resolve(existing.id));
          return scanFolder(path, existing.id);
        }
      }));
    };
    await scanFolder("", this.rootId);
    return taken;
  }

  /** Return unused names in a folder for files whose own names are taken. */
  async freeNames(folder: string, names: string[]): Promise<string[]> {
    const begins = names.map(numberedPrefix);
    const found = await this.drive.find(await this.idOf(folder), begins);
    const taken = new Set([...found.keys(), ...names.map(normalizeName)]);
    return names.map((name) => reserveName(name, taken));
  }

  /** Return the ID of a folder under the root, creating the folder if it doesn't exist. */
  idOf(path: string): Promise<string> {
    if (!path) return Promise.resolve(this.rootId);
    const known = this.ids.get(path);
    if (known) return known;
    const made = this.idOf(dirname(path)).then((parentId) => this.make(parentId, basename(path)));
    this.ids.set(path, made);
    made.catch(() => this.ids.delete(path));
    return made;
  }

  /** Drop the cached IDs of a folder and its ancestors, since someone may have deleted them. */
  forget(path: string): void {
    for (let each = path; each; each = dirname(each)) this.ids.delete(each);
  }

  private async make(parentId: string, name: string): Promise<string> {
    for (let number = 1;; number++) {
      const free = number > 1 ? numberedName(name, number) : name;
      try {
        return await this.drive.create(parentId, free);
      } catch (error) {
        if (!(error instanceof ApiError) || error.code !== "name_taken") throw error;
      }
      const existing = (await this.drive.find(parentId, [free])).get(normalizeName(free));
      if (existing?.isFolder) return existing.id; // otherwise the name is taken by a file
    }
  }
}

/** Map each folder to the names in it, covering all the given paths and their ancestors. */
function namesByFolder(paths: Iterable<string>): Map<string, Set<string>> {
  const names = new Map<string, Set<string>>();
  for (const path of paths) {
    for (let each = path; each; each = dirname(each)) {
      const folder = dirname(each);
      const known = names.get(folder);
      if (known?.has(basename(each))) break;
      names.set(folder, (known ?? new Set()).add(basename(each)));
    }
  }
  return names;
}
