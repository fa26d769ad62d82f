/** Select everything in the list, including the entries that haven't loaded yet. */
import { computed, effect } from "@preact/signals";
import { errorText } from "../../../lib/errors.ts";
import { plural, t } from "../../../lib/language.ts";
import { navigate } from "../../../lib/router.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { isRefreshing, listing, resumeSearch, shownIds } from "./listing.ts";
import { clearSelection, selection, withAllSelected } from "./selection.ts";
import { loadAllPhotos } from "./timeline_queries.ts";

const isLoading = computed(() => isRefreshing.value || listing.value.search?.contents === "searching");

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
  let { path } = listing.value;
  const isWanted = () => listing.value.path === path && !selection.value.picked.size;
  const finishLoading = () => waitUntil(() => !isLoading.value || !isWanted());
  await finishLoading();
  if (isWanted() && listing.value.search?.hasMoreNames) {
    navigate(`${path}&all`, { replace: true });
    path = listing.value.path;
    await finishLoading();
  }
  while (isWanted() && ["stopped", "failed"].includes(listing.value.search?.contents ?? "")) {
    await resumeSearch();
    await finishLoading();
    if (listing.value.search?.contents === "failed") break;
  }
  try {
    await loadAllPhotos(isWanted);
  } catch (error) {
    return toast(errorText(error));
  }
  if (!isWanted()) return;
  if (!isListWhole.value) return toast(t("Couldn't load the whole list, so nothing was selected."));
  selection.value = withAllSelected(selection.value, shownIds.value);
  toast(t(plural("{n} selected", "{n} selected"), { n: shownIds.value.length }));
}

/** Wait for a condition on signals. */
async function waitUntil(isMet: () => boolean): Promise<void> {
  let stop = () => {};
  await new Promise<void>((resolve) => stop = effect(() => void (isMet() && resolve())));
  stop();
}
