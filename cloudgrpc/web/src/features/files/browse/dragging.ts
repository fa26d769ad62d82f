/** Move files by dragging them onto a folder in the list or the breadcrumbs. */
import { call } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { withLater } from "../../../ui/lazy.tsx";
import { type Entry, namesIn, type Parent } from "../entries.ts";
import { nameOf } from "./listing.ts";
import { entryAt, meantBy } from "./pointing.ts";

const TYPE = "application/x-cloudgrpc";

let dragged: Entry[] = [];

export const dragging = {
  onDragStart(event: DragEvent): void {
    const entry = entryAt(event);
    if (!entry || !event.dataTransfer) return;
    dragged = meantBy(entry);
    event.dataTransfer.setData(TYPE, entry.id);
    event.dataTransfer.effectAllowed = "move";
  },
  onDragEnd(): void {
    dragged = [];
    mark(null);
  },
  ...dropping("[data-id]", (event) => {
    const folder = entryAt(event);
    if (folder?.isFolder && !dragged.some(({ id }) => id === folder.id)) return (entries) => moveTo(entries, folder);
  }),
};

/** Return the drop handlers for a breadcrumb link to an ancestor folder. */
export function dropOnCrumb(above: Parent): ReturnType<typeof dropping> {
  return dropping("a", () => async (entries) => {
    const place = { folderId: namesIn(above.base)[1], path: `/${above.names.join("/")}` };
    const { folder } = await call("FileService/ResolvePath", place);
    if (folder?.folderId) await moveTo(entries, { id: folder.folderId, name: nameOf(above) });
  });
}

function moveTo(entries: Entry[], folder: { id: string; name: string }): Promise<void> {
  return withLater<typeof import("../actions/placing.ts")>((later) => later.moveTo(entries, folder));
}

/** Return drop handlers. `moveAt` returns the action for a drop at the event's target, or undefined to reject it. */
function dropping(selector: string, moveAt: (event: DragEvent) => ((entries: Entry[]) => Promise<void>) | undefined) {
  const accepted = (event: DragEvent) => {
    const move = dragged.length && event.dataTransfer?.types.includes(TYPE) ? moveAt(event) : undefined;
    if (move) event.preventDefault();
    return move;
  };
  return {
    onDragOver: (event: DragEvent) => mark(accepted(event) ? (event.target as Element).closest(selector) : null),
    onDragLeave: () => mark(null),
    onDrop: (event: DragEvent) => accepted(event)?.(dragged).catch((error) => toast(errorText(error))),
  };
}

function mark(target: Element | null): void {
  document.querySelector("[data-drop]")?.removeAttribute("data-drop");
  target?.setAttribute("data-drop", "");
}
