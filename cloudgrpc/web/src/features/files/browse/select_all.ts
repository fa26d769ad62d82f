/** Select everything in the list, including the entries that haven't loaded yet. */
import { computed } from "@preact/signals";
import { t } from "../../../lib/language.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { withLater } from "../../../ui/lazy.tsx";
import { isRefreshing, listing, shownIds } from "./listing.ts";
import { clearSelection, selection, withAllSelected } from "./selection.ts";

export const isLoading = computed(() => isRefreshing.value || listing.value.search?.contents === "searching");

/** Whether the list has every entry, as opposed to those that have arrived so far. */
export const isListWhole = computed(() => {
  const { isComplete, search = {}, months = [] } = listing.value;
  const { hasMoreNames, contents = "done" } = search;
  return isComplete && !hasMoreNames && contents === "done" && months.every(({ fresh, count }) => fresh >= count);
});

/**
 * Load the rest of the list, then select all of it.
 *
 * Nothing is selected in the meantime, so that no action can take just a part. Selecting something else or leaving the
 * list cancels it.
 */
export async function selectAll(): Promise<void> {
  if (isListWhole.value && !isLoading.value) {
    selection.value = withAllSelected(selection.value, shownIds.value);
    return;
  }
  selection.value = clearSelection(selection.value);
  toast(t("Loading the rest of the list to select everything…"));
  const { path } = listing.value;
  await withLater<{ selectWholeList: (path: string) => unknown }>((later) => later.selectWholeList(path));
}
