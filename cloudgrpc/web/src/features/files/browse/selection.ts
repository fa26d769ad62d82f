/** Which files are selected, and where the keyboard is. */
import { signal } from "@preact/signals";
import { fold } from "../../../lib/collation.ts";

export interface Selection {
  picked: ReadonlySet<string>;
  /** The row that has the focus, from which arrows move. "" for the first. */
  current: string;
  /** Where a range begins that shift extends. */
  anchor: string;
  /** What was selected before that range, and stays selected when the range changes. */
  before: ReadonlySet<string>;
}

const NOBODY: ReadonlySet<string> = new Set();
export const NOTHING: Selection = { picked: NOBODY, current: "", anchor: "", before: NOBODY };

export const selection = signal(NOTHING);
/** The entry whose name is being edited. */
export const renaming = signal("");

/** Select one, and nothing else. */
export function only(id: string): Selection {
  return { picked: new Set([id]), current: id, anchor: id, before: NOBODY };
}

/** Select one more, or one less. */
export function toggled({ picked }: Selection, id: string): Selection {
  const before = new Set(picked);
  before.delete(id);
  return { picked: picked.has(id) ? before : new Set(before).add(id), current: id, anchor: id, before };
}

/** Select from the anchor to this one, instead of the range that was selected before. */
export function extended(selection: Selection, order: readonly string[], id: string): Selection {
  const { anchor, before } = selection;
  const [from, to] = [order.indexOf(anchor), order.indexOf(id)];
  if (from < 0) return { ...toggled(selection, id), picked: new Set(selection.picked).add(id) };
  const range = order.slice(Math.min(from, to), Math.max(from, to) + 1);
  return { picked: new Set([...before, ...range]), current: id, anchor, before };
}

export function all(selection: Selection, order: readonly string[]): Selection {
  return { ...selection, picked: new Set(order), before: NOBODY };
}

/** Select these too. `toggles`: if all of them are selected already, unselect them. */
export function withAll(selection: Selection, ids: readonly string[], toggles: boolean): Selection {
  const picked = new Set(selection.picked);
  const removes = toggles && ids.every((id) => picked.has(id));
  for (const id of ids) picked[removes ? "delete" : "add"](id);
  return { ...selection, picked, before: picked };
}

/** Select nothing, and stay where the keyboard is. */
export function none({ current }: Selection): Selection {
  return { ...NOTHING, current, anchor: current };
}

/** Move the focus by some rows, or to an end by Infinity. */
export function moved(selection: Selection, order: readonly string[], steps: number, extends_ = false): Selection {
  const at = order.indexOf(selection.current);
  const current = order[Math.max(0, Math.min(order.length - 1, at < 0 ? 0 : at + steps))] ?? "";
  if (extends_) return extended(selection, order, current);
  return { picked: selection.picked, current, anchor: current, before: selection.picked };
}

/** Forget what is gone. The focus goes to the next one that is left. `order`: with those that are gone. */
export function without(selection: Selection, order: readonly string[], gone: ReadonlySet<string>): Selection {
  const { picked, current } = selection;
  const left = new Set([...picked].filter((id) => !gone.has(id)));
  const at = order.indexOf(current);
  const isLeft = (id: string) => !gone.has(id);
  const next = isLeft(current) ? current : order.slice(at).find(isLeft) ?? order.slice(0, at).findLast(isLeft) ?? "";
  return { picked: left, current: next, anchor: next, before: left };
}

/** Return the next one whose name begins with what was typed, beginning at the current one. */
export function typed(
  { current }: Selection,
  entries: readonly { id: string; name: string }[],
  letters: string,
): string | undefined {
  const at = Math.max(0, entries.findIndex(({ id }) => id === current));
  const wanted = fold(letters);
  // A single letter goes on to the next name, more letters may still mean the current one.
  const from = letters.length > 1 ? at : at + 1;
  const following = [...entries.slice(from), ...entries.slice(0, from)];
  return following.find(({ name }) => fold(name.slice(0, 2 * letters.length)).startsWith(wanted))?.id;
}
