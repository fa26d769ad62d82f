/** Keyboard handling for file lists. Each list is a single tab stop. */
import { moveToTrash } from "../actions/changes.ts";
import { openActions, startRenaming } from "../actions/file_actions.tsx";
import { isChangeable } from "../entries.ts";
import { selectedEntries, shownEntries, shownIds } from "./listing.ts";
import { getEventEntry, getTargets, openEntry } from "./pointer_events.ts";
import { selectAll } from "./select_all.ts";
import { clearSelection, findByPrefix, moveFocus, selection, toggleSelection } from "./selection.ts";

const TYPEAHEAD_MS = 800; // Letters typed within this interval form one name prefix.

let letters = "";
let typedAt = 0;

/** Handle a key press. `columns` is the number of entries per row; `rows` is how many rows fit on screen. */
export function handleListKey(event: KeyboardEvent, columns: number, rows: number): void {
  const entry = getEventEntry(event);
  if (!entry || event.altKey) return;
  const { key, shiftKey } = event;
  const hasControl = event.ctrlKey || event.metaKey;
  const now = { ...selection.value, current: entry.id, anchor: selection.value.anchor || entry.id };
  const page = Math.max(1, rows) * columns;
  const steps: Record<string, number> = {
    ...{ ArrowDown: columns, ArrowUp: -columns, PageDown: page, PageUp: -page, End: Infinity, Home: -Infinity },
    ...columns > 1 && { ArrowRight: 1, ArrowLeft: -1 },
  };
  const chosen = selectedEntries.value.length ? selectedEntries.value : [entry];
  if (key in steps) selection.value = moveFocus(now, shownIds.value, steps[key], shiftKey);
  else if (key === " ") selection.value = toggleSelection(now, entry.id);
  else if (key === "Escape") selection.value = clearSelection(now);
  else if (key.toLowerCase() === "a" && hasControl) selectAll();
  else if (key === "Enter" && !(event.target as Element).closest("button")) openEntry(entry);
  else if (key === "F2" && isChangeable(entry)) startRenaming(entry);
  else if (key === "Delete" || (key === "Backspace" && event.metaKey)) event.repeat || moveToTrash(chosen);
  else if (key === "ContextMenu" || (key === "F10" && shiftKey)) {
    openActions(event.target as Element, getTargets(entry));
  } else if (key.length === 1 && !hasControl) {
    letters = event.timeStamp - typedAt < TYPEAHEAD_MS ? letters + key : key;
    typedAt = event.timeStamp;
    selection.value = moveFocus(
      { ...now, current: findByPrefix(now, shownEntries.value, letters) ?? entry.id },
      shownIds.value,
      0,
    );
  } else return;
  event.preventDefault();
}
