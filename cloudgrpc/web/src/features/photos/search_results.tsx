/** Search results for albums, months and photos, shown above the files whose names match. */
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { isError } from "../../lib/api.ts";
import { plural, t } from "../../lib/language.ts";
import { useLoaded } from "../../lib/loading.ts";
import { withoutMarks } from "../../lib/direction_marks.ts";
import { callWithCache } from "../../lib/offline.ts";
import { address, navigate } from "../../lib/router.ts";
import type { AlbumInfo, PhotoMonth } from "../../lib/rpc_types.ts";
import { LoadError, Waiting } from "../../ui/loading_states.tsx";
import { Link } from "../../ui/link.tsx";
import { Icon } from "../../ui/parts.tsx";
import {
  type Entry,
  entryUrl,
  fetchPhotos,
  FileThumbnail,
  fromFoundEntry,
  listing,
  type PhotoFilter,
  timelineUrl,
} from "../files/index.ts";
import { SearchPage, tileIds } from "../files/later.ts";
import { AlbumCards, allAlbums } from "../links/later.ts";
import { monthName } from "./dates.ts";
import { parseSearch } from "./search_terms.ts";
import { searchTitle, vocabulary } from "./search_words.ts";
import { fetchSharedFolders, sourceName } from "./sources.tsx";

/** The first few photos that one interpretation of a search finds in one source. */
interface PhotoGroup {
  filter: PhotoFilter;
  /** The name of a shared folder, or "" for the user's own photos. */
  source: string;
  photos: Entry[];
}

// The number of thumbnails per group, kept low to save data.
const TILES_PER_GROUP = 6;

export function ResultsPage(): JSX.Element {
  return (
    <SearchPage>
      <PhotoResults words={address.value.query.get("q") ?? ""} />
    </SearchPage>
  );
}

/** Show the matching albums, months and photos. If the only result is one month, open it immediately. */
function PhotoResults({ words }: { words: string }): JSX.Element | null {
  const dated = useLoaded(() => findMonths(words), words);
  // "Search again" refreshes the list of files, and must also find the photos that have been read since.
  const own = useLoaded(() => findOwnPhotos(words), words, { reloadAfter: ["files"] });
  const shared = useLoaded(() => findSharedPhotos(words), words, { reloadAfter: ["files"] });
  const months = dated.data ?? [];
  const albums = own.data?.albums ?? [];
  const groups = [...own.data?.groups ?? [], ...shared.data ?? []];
  const ids = groups.flatMap(({ photos }) => photos.map(({ id }) => id));
  useEffect(() => {
    tileIds.value = ids;
    return () => tileIds.value = [];
  }, [ids.join()]);
  const pending = [dated, own, shared].find(({ data }) => !data);
  const { isComplete, entries, error, search } = listing.value;
  const hasNoOthers = !pending && !albums.length && !groups.length;
  // Many documents mention a month, but someone who searches for one from Photos wants to jump there.
  const isFromPhotos = address.value.query.get("from") === "/photos";
  const hasFiles = !!(search?.hiddenCount || search?.hiddenContentCount) ||
    entries.some(({ match }) => !match || !isFromPhotos);
  const isOnly = months.length === 1 && hasNoOthers && isComplete && !hasFiles;
  useEffect(() => void (isOnly && navigate(`/photos?month=${months[0].month}`, { replace: true })), [isOnly]);
  if (hasNoOthers && !months.length) return null;
  return (
    <div class="photos-found">
      {albums.length > 0 && (
        <section>
          <h2>{t("Albums")}</h2>
          <AlbumCards albums={albums} />
        </section>
      )}
      {months.length > 0 && <MonthResults months={months} />}
      {groups.map((group) => <GroupTiles key={timelineUrl(group.filter)} {...group} />)}
      {!!pending?.error && !error && <LoadError error={pending.error} retry={pending.reload} />}
      {pending && !pending.error && isComplete && !entries.length && <Waiting />}
    </div>
  );
}

function MonthResults({ months }: { months: PhotoMonth[] }): JSX.Element {
  return (
    <ul class="items months-found">
      {months.map(({ month = "", count = 0 }) => (
        <li key={month}>
          <Icon name="photos" />
          <Link href={`/photos?month=${month}`}>
            <b>{monthName(month)}</b>
            <small>{t(plural("{n} photo or video", "{n} photos and videos"), { n: count })}</small>
          </Link>
          <Icon name="next" class="s turns" />
        </li>
      ))}
    </ul>
  );
}

function GroupTiles({ filter, source, photos }: PhotoGroup): JSX.Element {
  const timeline = timelineUrl(filter);
  return (
    <section>
      <header>
        <h2>
          {withoutMarks(searchTitle(filter))}
          <small>{source}</small>
        </h2>
        <Link class="button plain" href={timeline}>{t("Show all")}</Link>
      </header>
      <ul class="first-tiles">
        {photos.map((photo) => (
          <li key={photo.id}>
            <Link href={entryUrl(photo, timeline)} aria-label={withoutMarks(photo.name)}>
              <FileThumbnail entry={photo} />
            </Link>
          </li>
        ))}
      </ul>
    </section>
  );
}

/**
 * Check whether a filter matches whole months. For the user's own photos, these are shown as links into the timeline
 * instead of as tiles.
 */
function isWholeMonthFilter({ onlyFavourites, search = {} }: PhotoFilter): boolean {
  return !!(search.year || search.month) && !search.day && !search.words && !search.kind && !onlyFavourites;
}

async function findMonths(words: string): Promise<PhotoMonth[]> {
  const search = parseSearch(words, vocabulary()).find(isWholeMonthFilter)?.search;
  if (!search) return [];
  const all = await callWithCache("FileService/ListPhotoMonths", { onlyFavourites: false, joinLivePhotos: true });
  return (all.months ?? []).filter(({ month: key = "" }) => {
    const [year, month] = key.split("-").map(Number);
    return year === (search.year || year) && month === (search.month || month);
  });
}

async function findOwnPhotos(words: string): Promise<{ albums: AlbumInfo[]; groups: PhotoGroup[] }> {
  const meanings = parseSearch(words, vocabulary());
  const [albums, groups] = await Promise.all([
    allAlbums(meanings[0].search?.words || words),
    fetchGroups(meanings.filter((meaning) => !isWholeMonthFilter(meaning)), ""),
  ]);
  return { albums, groups };
}

async function findSharedPhotos(words: string): Promise<PhotoGroup[]> {
  const meanings = parseSearch(words, vocabulary());
  const groups = [];
  for (const share of await fetchSharedFolders()) {
    const filters = meanings.map((meaning) => ({ ...meaning, folderId: share.fileId! }));
    try {
      groups.push(...await fetchGroups(filters, sourceName(share)));
    } catch (error) {
      // The folder may no longer be shared.
      if (!isError(error, "not_found")) throw error;
    }
  }
  return groups;
}

async function fetchGroups(filters: PhotoFilter[], source: string): Promise<PhotoGroup[]> {
  const groups = await Promise.all(filters.map(async (filter) => {
    const { found = [] } = await fetchPhotos(filter, { pageSize: TILES_PER_GROUP });
    return { filter, source, photos: found.map(fromFoundEntry) };
  }));
  // Both interpretations of "Kribi 2023" find the same photos if the year is in their names too.
  const firstIds = new Set(groups[0]?.photos.map(({ id }) => id));
  return groups.filter(({ photos }, index) => photos.some(({ id }) => !index || !firstIds.has(id)));
}
