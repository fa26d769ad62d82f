/** Keyboard handling for file lists. Each list is a single tab stop. */
import { remove } from "../actions/changes.ts";
import { beginRenaming, openActions } from "../actions/offered.tsx";
import { isChangeable } from "../entries.ts";
import { picked, shown, shownIds } from "./listing.ts";
import { entryAt, meantBy, open } from "./pointing.ts";
import { moved, none, selection, toggled, typed } from "./selection.ts";
import { selectAll } from "./timeline_reading.ts";

const WORD_MS = 800; // Letters typed within this interval form one name prefix.

let letters = "";
let typedAt = 0;

/** Handle a key press. `columns` is the number of entries per row; `rows` is how many rows fit on screen. */
export function pressed(event: KeyboardEvent, columns: number, rows: number): void {
  const entry = entryAt(event);
  if (!entry || event.altKey) return;
  const { key, shiftKey } = event;
  const hasControl = event.ctrlKey || event.metaKey;
  const now = { ...selection.value, current: entry.id, anchor: selection.value.anchor || entry.id };
  const page = Math.max(1, rows) * columns;
  const steps: Record<string, number> = {
    ...{ ArrowDown: columns, ArrowUp: -columns, PageDown: page, PageUp: -page, End: Infinity, Home: -Infinity },
    ...columns > 1 && { ArrowRight: 1, ArrowLeft: -1 },
  };
  const chosen = picked.value.length ? picked.value : [entry];
  if (key in steps) selection.value = moved(now, shownIds.value, steps[key], shiftKey);
  else if (key === " ") selection.value = toggled(now, entry.id);
  else if (key === "Escape") selection.value = none(now);
  else if (key.toLowerCase() === "a" && hasControl) selectAll();
  else if (key === "Enter" && !(event.target as Element).closest("button")) open(entry);
  else if (key === "F2" && isChangeable(entry)) beginRenaming(entry);
  else if (key === "Delete" || (key === "Backspace" && event.metaKey)) event.repeat || remove(chosen);
  else if (key === "ContextMenu" || (key === "F10" && shiftKey)) openActions(event.target as Element, meantBy(entry));
  else if (key.length === 1 && !hasControl) {
    letters = event.timeStamp - typedAt < WORD_MS ? letters + key : key;
    typedAt = event.timeStamp;
    selection.value = moved({ ...now, current: typed(now, shown.value, letters) ?? entry.id }, shownIds.value, 0);
  } else return;
  event.preventDefault();
}
