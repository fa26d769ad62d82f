/** Upload files that are dropped on the page or pasted into it. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { t } from "../../../lib/language.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { Icon } from "../../../ui/parts.tsx";
import { currentDestination } from "../../files/index.ts";
import { submitFiles } from "./file_picker.ts";
import { collectFiles, getEntries } from "./dropped_files.ts";

const isDraggingOver = signal(false);

/** Show the destination folder while files are being dragged over the page. */
export function DropZone(): JSX.Element | null {
  useEffect(watchDropAndPaste, []);
  if (!isDraggingOver.value) return null;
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

function watchDropAndPaste(): () => void {
  let timer = 0;
  const over = (event: DragEvent) => {
    if (!event.dataTransfer?.types.includes("Files")) return;
    event.preventDefault();
    event.dataTransfer.dropEffect = currentDestination().refusal ? "none" : "copy";
    isDraggingOver.value = true;
    // Browsers fire this event repeatedly during a drag, but don't report when the drag leaves the page.
    clearTimeout(timer);
    timer = self.setTimeout(() => isDraggingOver.value = false, 600);
  };
  const drop = (event: DragEvent) => {
    if (!event.dataTransfer?.types.includes("Files")) return;
    event.preventDefault();
    isDraggingOver.value = false;
    uploadDropped(event.dataTransfer);
  };
  const paste = (event: ClipboardEvent) => {
    const isText = (event.target as Element).closest?.("input, textarea, dialog, [contenteditable]");
    if (isText || !event.clipboardData?.types.includes("Files")) return;
    event.preventDefault();
    uploadDropped(event.clipboardData);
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

async function uploadDropped(data: DataTransfer): Promise<void> {
  const [place, entries] = [currentDestination(), getEntries(data)];
  if (place.refusal) return toast(place.refusal);
  const { items, emptyFolders, unreadable } = await collectFiles(entries);
  if (unreadable.length) toast(t("Couldn't read “{name}”.", { name: unreadable[0] }));
  if (items.length || emptyFolders.length) submitFiles(items, place, emptyFolders);
}
