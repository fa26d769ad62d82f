/** List and count the photos that match a filter. A search for words covers only some of the photos per request. */
import { call, paginate, type Requests, type Responses } from "../../../lib/api.ts";
import { callWithCache } from "../../../lib/offline.ts";
import type { PhotoFilter } from "./photo_filter.ts";
import type { SearchStatus } from "./search_queries.ts";
import { createMonth, type Month } from "./timeline.ts";

/** Fetch a page of photos. It's only empty if there are no more. */
export async function fetchPhotos(
  filter: PhotoFilter,
  paging: Requests["FileService/ListPhotos"],
): Promise<Responses["FileService/ListPhotos"]> {
  const page = await getCaller(filter)("FileService/ListPhotos", { ...toRequest(filter), ...paging });
  const pageToken = page.nextPageToken;
  return pageToken && !page.found?.length ? fetchPhotos(filter, { ...paging, pageToken }) : page;
}

/** Count the photos in each month, newest first. */
export async function fetchMonths(
  filter: PhotoFilter,
): Promise<{ stamp: string; months: Month[]; search: SearchStatus }> {
  const counts = new Map<string, number>();
  const search = { unreadCount: 0, isWaitingForAdmin: false };
  let stamp = "";
  const pages = paginate((pageToken) =>
    getCaller(filter)("FileService/ListPhotoMonths", { ...toRequest(filter), ...pageToken && { pageToken } })
  );
  for await (const page of pages) {
    for (const { month = "", count = 0 } of page.months ?? []) counts.set(month, (counts.get(month) ?? 0) + count);
    stamp ||= page.stamp ?? "";
    search.unreadCount += page.unreadCount ?? 0;
    search.isWaitingForAdmin ||= !!page.isWaitingForAdmin;
  }
  return { stamp, months: [...counts].map(([month, count]) => createMonth(month, count)), search };
}

function toRequest(filter: PhotoFilter): PhotoFilter & { joinLivePhotos: true } {
  const { search } = filter;
  return { ...filter, ...search?.words && { search: { ...search, inContents: true } }, joinLivePhotos: true };
}

/**
 * Lists of other people's photos aren't cached in the browser, so they don't remain available after sharing stops.
 * Nor are searches for words, whose results grow as the server reads photos, while the change token stays the same.
 */
function getCaller({ folderId, search }: PhotoFilter): typeof callWithCache {
  return folderId || search?.words ? call : callWithCache;
}
