/** The action bar shown on the timeline while the user selects photos for an album. */
import type { JSX } from "preact";
import { errorText } from "../../../lib/errors.ts";
import { plural, t } from "../../../lib/language.ts";
import { navigate } from "../../../lib/router.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { useAsyncAction } from "../../../ui/forms.ts";
import { selectedEntries } from "../../files/index.ts";
import { addEntries, useCopiesNote } from "./copies.ts";

export function AddingBar({ albumId }: { albumId: string }): JSX.Element {
  const work = useAsyncAction();
  const oldestFirst = [...selectedEntries.value].reverse();
  const n = oldestFirst.length;
  const note = useCopiesNote(oldestFirst);
  const leave = () => navigate(`/albums/${encodeURIComponent(albumId)}`, { replace: true });
  const add = () => work.run(() => addEntries(albumId, oldestFirst).then(leave, (error) => toast(errorText(error))));
  return (
    <div class="adding-bar">
      {note && <p class="hint" role="status">{note}</p>}
      <button type="button" class="button" onClick={leave}>{t("Cancel")}</button>
      <button type="button" class="button main" disabled={!n} aria-disabled={!n || work.isBusy} onClick={add}>
        {n ? t(plural("Add {n} photo", "Add {n} photos"), { n }) : t("Add photos")}
      </button>
    </div>
  );
}
