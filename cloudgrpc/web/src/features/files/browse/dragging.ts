/** Move files by dragging them onto a folder in the list or the breadcrumbs. */
import { call } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { withLater } from "../../../ui/lazy.tsx";
import { type Entry, type Parent, splitPath } from "../entries.ts";
import { getFolderName } from "./listing.ts";
import { getEventEntry, getTargets } from "./pointer_events.ts";

const DRAG_DATA_TYPE = "application/x-cloudgrpc";

let dragged: Entry[] = [];

export const dragHandlers = {
  onDragStart(event: DragEvent): void {
    const entry = getEventEntry(event);
    if (!entry || !event.dataTransfer) return;
    dragged = getTargets(entry);
    event.dataTransfer.setData(DRAG_DATA_TYPE, entry.id);
    event.dataTransfer.effectAllowed = "move";
  },
  onDragEnd(): void {
    dragged = [];
    highlightDropTarget(null);
  },
  ...createDropHandlers("[data-id]", (event) => {
    const folder = getEventEntry(event);
    if (folder?.isFolder && !dragged.some(({ id }) => id === folder.id)) return (entries) => moveTo(entries, folder);
  }),
};

/** Return the drop handlers for a breadcrumb link to an ancestor folder. */
export function crumbDropHandlers(above: Parent): ReturnType<typeof createDropHandlers> {
  return createDropHandlers("a", () => async (entries) => {
    const place = { folderId: splitPath(above.base)[1], path: `/${above.names.join("/")}` };
    const { folder } = await call("FileService/ResolvePath", place);
    if (folder?.folderId) await moveTo(entries, { id: folder.folderId, name: getFolderName(above) });
  });
}

function moveTo(entries: Entry[], folder: { id: string; name: string }): Promise<void> {
  return withLater<typeof import("../actions/file_placement.ts")>((later) => later.moveTo(entries, folder));
}

/** Return drop handlers. `moveAt` returns the action for a drop at the event's target, or undefined to reject it. */
function createDropHandlers(
  selector: string,
  moveAt: (event: DragEvent) => ((entries: Entry[]) => Promise<void>) | undefined,
) {
  const acceptDrag = (event: DragEvent) => {
    const move = dragged.length && event.dataTransfer?.types.includes(DRAG_DATA_TYPE) ? moveAt(event) : undefined;
    if (move) event.preventDefault();
    return move;
  };
  return {
    onDragOver: (event: DragEvent) =>
      highlightDropTarget(acceptDrag(event) ? (event.target as Element).closest(selector) : null),
    onDragLeave: () => highlightDropTarget(null),
    onDrop: (event: DragEvent) => acceptDrag(event)?.(dragged).catch((error) => toast(errorText(error))),
  };
}

function highlightDropTarget(target: Element | null): void {
  document.querySelector("[data-drop]")?.removeAttribute("data-drop");
  target?.setAttribute("data-drop", "");
}
