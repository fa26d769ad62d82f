/** What a mouse and a finger do in a list. */
import { go } from "../../../lib/router.ts";
import { openActions } from "../actions/offered.tsx";
import { addressOf, type Entry } from "../entries.ts";
import { listing, picked, shown, shownIds } from "./listing.ts";
import { extended, only, selection, toggled } from "./selection.ts";

const LONG_PRESS_MS = 450;

let timer = 0;
let isFinger = false;
let wasLong = false;

/** Return the entry at which an event happened, unless its name is being edited there. */
export function entryAt({ target }: Event): Entry | undefined {
  if (!(target instanceof Element) || target.matches(".input")) return undefined;
  const id = target.closest<HTMLElement>("[data-id]")?.dataset.id;
  return shown.value.find((entry) => entry.id === id);
}

/** Return the selection if the entry is part of it, otherwise the entry alone. */
export function meantBy(entry: Entry): Entry[] {
  return selection.value.picked.has(entry.id) ? picked.value : [entry];
}

export function open(entry: Entry): void {
  go(addressOf(entry, listing.value.path));
}

function clicked(event: MouseEvent): void {
  const [entry, target, now] = [entryAt(event), event.target as Element, selection.value];
  if (!entry) return;
  if (wasLong) {
    wasLong = false;
    return event.preventDefault();
  }
  const [button, link] = [target.closest("button"), target.closest("a")];
  if (button) return openActions(button, meantBy(entry));
  const toggles = event.ctrlKey || event.metaKey || target.closest(".pick") || (isFinger && now.picked.size);
  if (event.shiftKey) selection.value = extended(now, shownIds.value, entry.id);
  else if (toggles) selection.value = toggled(now, entry.id);
  else if (link) return;
  else selection.value = only(entry.id);
  if (link) event.preventDefault();
  if (target instanceof HTMLInputElement) target.checked = selection.value.picked.has(entry.id);
}

export const pointing = {
  onClickCapture: clicked, // before a link is followed
  onDblClick(event: MouseEvent): void {
    const entry = entryAt(event);
    if (entry && !isFinger && !(event.target as Element).closest("a, button, .pick")) open(entry);
  },
  onContextMenu(event: MouseEvent): void {
    const entry = entryAt(event);
    if (!entry) return;
    event.preventDefault();
    if (isFinger) return; // Android reports a long press this way, too
    if (!selection.value.picked.has(entry.id)) selection.value = only(entry.id);
    openActions({ x: event.clientX, y: event.clientY }, picked.value);
  },
  onPointerDown(event: PointerEvent): void {
    const entry = entryAt(event);
    isFinger = event.pointerType === "touch";
    wasLong = false;
    clearTimeout(timer);
    if (!entry || !isFinger) return;
    timer = setTimeout(() => {
      wasLong = true;
      selection.value = toggled(selection.value, entry.id);
    }, LONG_PRESS_MS);
  },
  onPointerUp: () => clearTimeout(timer),
  onPointerCancel: () => clearTimeout(timer), // the finger scrolls
};
