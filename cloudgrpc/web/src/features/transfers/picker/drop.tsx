/** Upload files that are dropped on the page or pasted into it. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { t } from "../../../lib/language.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { Icon } from "../../../ui/parts.tsx";
import { destinationAt } from "../../files/index.ts";
import { submitFiles } from "./file_picker.ts";
import { collectFiles, getEntries } from "./dropped_files.ts";

/** The element that files are being dragged over. */
const dragTarget = signal<EventTarget | null>(null);

/** Show the destination folder while files are being dragged over the page. */
export function DropZone(): JSX.Element | null {
  useEffect(watchDropAndPaste, []);
  if (!dragTarget.value) return null;
  const { name, refusal } = destinationAt(dragTarget.value);
  return (
    <div class="drop anywhere" role="status">
      <Icon name={refusal ? "info" : "upload"} />
      <span>
        {refusal || t("Drop files to upload to {folder}", { folder: name })}
      </span>
    </div>
  );
}

function watchDropAndPaste(): () => void {
  let timer = 0;
  const over = (event: DragEvent) => {
    if (!event.dataTransfer?.types.includes("Files")) return;
    event.preventDefault();
    event.dataTransfer.dropEffect = destinationAt(event.target).refusal ? "none" : "copy";
    dragTarget.value = event.target;
    // Browsers fire this event repeatedly during a drag, but don't report when the drag leaves the page.
    clearTimeout(timer);
    timer = self.setTimeout(() => dragTarget.value = null, 600);
  };
  const drop = (event: DragEvent) => {
    if (!event.dataTransfer?.types.includes("Files")) return;
    event.preventDefault();
    dragTarget.value = null;
    uploadDropped(event.dataTransfer, event.target);
  };
  const paste = (event: ClipboardEvent) => {
    const isText = (event.target as Element).closest?.("input, textarea, dialog, [contenteditable]");
    if (isText || !event.clipboardData?.types.includes("Files")) return;
    event.preventDefault();
    uploadDropped(event.clipboardData, null);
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

async function uploadDropped(data: DataTransfer, target: EventTarget | null): Promise<void> {
  const [place, entries] = [destinationAt(target), getEntries(data)];
  if (place.refusal) return toast(place.refusal);
  const { items, emptyFolders, unreadable } = await collectFiles(entries);
  if (unreadable.length) toast(t("Couldn't read “{name}”.", { name: unreadable[0] }));
  if (items.length || emptyFolders.length) submitFiles(items, place, emptyFolders);
}
