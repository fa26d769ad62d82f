/** The selected files and the keyboard focus. */
import { signal } from "@preact/signals";
import { fold } from "../../../lib/collation.ts";

export interface Selection {
  picked: ReadonlySet<string>;
  /** The ID of the focused row, which the arrow keys move from. "" means the first row. */
  current: string;
  /** The start of the range that Shift extends. */
  anchor: string;
  /** The IDs selected before that range was started. They stay selected when the range changes. */
  before: ReadonlySet<string>;
}

const NO_IDS: ReadonlySet<string> = new Set();
export const NO_SELECTION: Selection = { picked: NO_IDS, current: "", anchor: "", before: NO_IDS };

export const selection = signal(NO_SELECTION);
/** The ID of the entry being renamed. */
export const renamingId = signal("");

/** Return a selection containing only this entry. */
export function selectOnly(id: string): Selection {
  return { picked: new Set([id]), current: id, anchor: id, before: NO_IDS };
}

/** Add an entry to the selection, or remove it if it's already selected. */
export function toggleSelection({ picked }: Selection, id: string): Selection {
  const before = new Set(picked);
  before.delete(id);
  return { picked: picked.has(id) ? before : new Set(before).add(id), current: id, anchor: id, before };
}

/** Select from the anchor to this entry, replacing the previous range. */
export function extendSelection(selection: Selection, order: readonly string[], id: string): Selection {
  const { anchor, before } = selection;
  const [from, to] = [order.indexOf(anchor), order.indexOf(id)];
  if (from < 0) return { ...toggleSelection(selection, id), picked: new Set(selection.picked).add(id) };
  const range = order.slice(Math.min(from, to), Math.max(from, to) + 1);
  return { picked: new Set([...before, ...range]), current: id, anchor, before };
}

export function withAllSelected(selection: Selection, order: readonly string[]): Selection {
  return { ...selection, picked: new Set(order), before: NO_IDS };
}

/** Add `ids` to the selection. With `toggles`, deselect them instead if they're all already selected. */
export function addToSelection(selection: Selection, ids: readonly string[], toggles: boolean): Selection {
  const picked = new Set(selection.picked);
  const removes = toggles && ids.every((id) => picked.has(id));
  for (const id of ids) picked[removes ? "delete" : "add"](id);
  return { ...selection, picked, before: picked };
}

/** Clear the selection, but keep the keyboard focus where it is. */
export function clearSelection({ current }: Selection): Selection {
  return { ...NO_SELECTION, current, anchor: current };
}

/** Move the focus by `steps` entries. Pass Infinity or -Infinity to jump to the end or start. */
export function moveFocus(selection: Selection, order: readonly string[], steps: number, extends_ = false): Selection {
  const at = order.indexOf(selection.current);
  const current = order[Math.max(0, Math.min(order.length - 1, at < 0 ? 0 : at + steps))] ?? "";
  if (extends_) return extendSelection(selection, order, current);
  return { picked: selection.picked, current, anchor: current, before: selection.picked };
}

/**
 * Drop removed entries from the selection. If the focused entry was removed, focus the next remaining one.
 *
 * `order` must still include the removed entries.
 */
export function pruneSelection(selection: Selection, order: readonly string[], gone: ReadonlySet<string>): Selection {
  const { picked, current } = selection;
  const left = new Set([...picked].filter((id) => !gone.has(id)));
  const at = order.indexOf(current);
  const isLeft = (id: string) => !gone.has(id);
  const next = isLeft(current) ? current : order.slice(at).find(isLeft) ?? order.slice(0, at).findLast(isLeft) ?? "";
  return { picked: left, current: next, anchor: next, before: left };
}

/** Return the ID of the next entry whose name starts with the typed letters, searching from the focused entry. */
export function findByPrefix(
  { current }: Selection,
  entries: readonly { id: string; name: string }[],
  letters: string,
): string | undefined {
  const at = Math.max(0, entries.findIndex(({ id }) => id === current));
  const wanted = fold(letters);
  // A single letter moves on to the next name, but a longer prefix may still match the current one.
  const from = letters.length > 1 ? at : at + 1;
  const following = [...entries.slice(from), ...entries.slice(0, from)];
  return following.find(({ name }) => fold(name.slice(0, 2 * letters.length)).startsWith(wanted))?.id;
}
