/** Upload files that are dropped on the page or pasted into it. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { t } from "../../../lib/language.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { Icon } from "../../../ui/parts.tsx";
import { currentDestination } from "../../files/index.ts";
import { give } from "./choosing.ts";
import { collect, entriesOf } from "./dropped.ts";

const isOver = signal(false);

/** Show the destination folder while files are being dragged over the page. */
export function DropPlace(): JSX.Element | null {
  useEffect(watch, []);
  if (!isOver.value) return null;
  const { name, refusal } = currentDestination();
  return (
    <div class="drop anywhere" role="status">
      <Icon name={refusal ? "info" : "upload"} />
      <span>
        {refusal || t("Drop files to upload to {folder}", { folder: name })}
      </span>
    </div>
  );
}

function watch(): () => void {
  let timer = 0;
  const over = (event: DragEvent) => {
    if (!event.dataTransfer?.types.includes("Files")) return;
    event.preventDefault();
    event.dataTransfer.dropEffect = currentDestination().refusal ? "none" : "copy";
    isOver.value = true;
    // Browsers fire this event repeatedly during a drag, but don't report when the drag leaves the page.
    clearTimeout(timer);
    timer = setTimeout(() => isOver.value = false, 600);
  };
  const drop = (event: DragEvent) => {
    if (!event.dataTransfer?.types.includes("Files")) return;
    event.preventDefault();
    isOver.value = false;
    take(event.dataTransfer);
  };
  const paste = (event: ClipboardEvent) => {
    const isText = (event.target as Element).closest?.("input, textarea, dialog, [contenteditable]");
    if (isText || !event.clipboardData?.types.includes("Files")) return;
    event.preventDefault();
    take(event.clipboardData);
  };
  addEventListener("dragover", over);
  addEventListener("drop", drop);
  addEventListener("paste", paste);
  return () => {
    removeEventListener("dragover", over);
    removeEventListener("drop", drop);
    removeEventListener("paste", paste);
  };
}

async function take(data: DataTransfer): Promise<void> {
  const [place, entries] = [currentDestination(), entriesOf(data)];
  if (place.refusal) return toast(place.refusal);
  const { items, emptyFolders, unreadable } = await collect(entries);
  if (unreadable.length) toast(t("Couldn't read “{name}”.", { name: unreadable[0] }));
  if (items.length || emptyFolders.length) give(items, place, emptyFolders);
}
