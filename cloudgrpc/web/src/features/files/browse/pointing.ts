/** Mouse and touch handling for file lists. */
import { go } from "../../../lib/router.ts";
import { openActions } from "../actions/offered.tsx";
import { addressOf, type Entry } from "../entries.ts";
import { listing, picked, shown } from "./listing.ts";
import { only, selection, toggled } from "./selection.ts";
import { sweep } from "./sweeping.ts";
import { extendTo } from "./timeline_reading.ts";

const LONG_PRESS_MS = 450;

let timer = 0;
let isFinger = false;
let wasLong = false; // Set by a long press or a mouse drag selection, so that the next click is ignored.

/** Return the entry that an event occurred on, unless it occurred in the rename field. */
export function entryAt({ target }: Event): Entry | undefined {
  if (!(target instanceof Element) || target.matches(".input")) return undefined;
  const id = target.closest<HTMLElement>("[data-id]")?.dataset.id;
  return shown.value.find((entry) => entry.id === id);
}

/** Return the whole selection if it includes the entry, or otherwise just the entry. */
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
  if (button) return button.ariaHasPopup ? openActions(button, meantBy(entry)) : undefined;
  const toggles = event.ctrlKey || event.metaKey || target.closest(".pick, .choosing") || (isFinger && now.picked.size);
  if (event.shiftKey) extendTo(entry);
  else if (toggles) selection.value = toggled(now, entry.id);
  else if (link) return;
  else selection.value = only(entry.id);
  if (link) event.preventDefault();
  if (target instanceof HTMLInputElement) target.checked = selection.value.picked.has(entry.id);
}

export const pointing = {
  onClickCapture: clicked, // Runs before a link is followed.
  onDblClick(event: MouseEvent): void {
    const entry = entryAt(event);
    if (entry && !isFinger && !(event.target as Element).closest("a, button, .pick")) open(entry);
  },
  onContextMenu(event: MouseEvent): void {
    const entry = entryAt(event);
    if (!entry) return;
    event.preventDefault();
    if (isFinger) return; // Android also fires this event on a long press.
    if (!selection.value.picked.has(entry.id)) selection.value = only(entry.id);
    openActions({ x: event.clientX, y: event.clientY }, picked.value);
  },
  onPointerDown(event: PointerEvent): void {
    const entry = entryAt(event);
    isFinger = event.pointerType === "touch";
    wasLong = false;
    clearTimeout(timer);
    if (!entry || event.button) return;
    if (isFinger) {
      timer = setTimeout(() => {
        wasLong = true;
        selection.value = toggled(selection.value, entry.id);
        sweep(event, entry);
      }, LONG_PRESS_MS);
    } else if (!(event.target as Element).closest("[draggable=true], button")) {
      sweep(event, entry, () => wasLong = true);
    }
  },
  onTouchMove(): void {}, // `sweep` can only block scrolling if a listener exists when the touch starts.
  onPointerUp: () => clearTimeout(timer),
  onPointerCancel: () => clearTimeout(timer), // The touch turned into a scroll.
};
