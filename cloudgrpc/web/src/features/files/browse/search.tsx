/** Pages that list files from several folders: search results, recent files and favourites. */
import type { ComponentChildren, JSX } from "preact";
import { t } from "../../../lib/language.ts";
import { address } from "../../../lib/router.ts";
import { Empty, LoadError } from "../../../ui/loading_states.tsx";
import { Link } from "../../../ui/link.tsx";
import { Icon } from "../../../ui/parts.tsx";
import { ContentNotes, isSearchPartial, NameNotes, PartlyReadNote } from "../search/notes.tsx";
import { LayoutButtons } from "./list_header.tsx";
import { List } from "./list.tsx";
import { listing, refresh } from "./listing.ts";
import { SearchFilters } from "./search_filters.tsx";
import { searchUrl } from "./search_urls.ts";

/** Show the search results. `children` contains any additional results. */
export function SearchPage({ children }: { children?: ComponentChildren }): JSX.Element {
  const { query } = address.value;
  const isFiltered = query.has("type") || query.has("date") || query.has("here");
  const nothing = (
    <Empty icon="search">
      <h2>{t("No results for “{words}”", { words: query.get("q") ?? "" })}</h2>
      {isFiltered
        ? <Link class="button" href={searchUrl(query, { type: "", date: "", here: "" })}>{t("Clear filters")}</Link>
        : (
          <>
            <p>{t("Try searching for a name, a word in a document, a town, an album, a person or a date.")}</p>
            <Link class="button" href={`/trash?${new URLSearchParams({ q: query.get("q") ?? "" })}`}>
              <Icon name="trash" />
              {t("Search the trash")}
            </Link>
          </>
        )}
    </Empty>
  );
  return (
    <>
      <Found name={t("Results")} empty={isSearchPartial() ? <span /> : nothing}>
        <SearchFilters />
        {!isFiltered && children}
        <NameNotes />
      </Found>
      <ContentNotes />
      <PartlyReadNote />
    </>
  );
}

export function RecentPage(): JSX.Element {
  const nothing = (
    <Empty icon="clock">
      <h2>{t("No files yet")}</h2>
      <p>{t("Files you've recently added or edited will appear here.")}</p>
    </Empty>
  );
  return <Found name={t("Recent")} empty={nothing} />;
}

export function FavouritesPage(): JSX.Element {
  const nothing = (
    <Empty icon="star">
      <h2>{t("No favourites yet")}</h2>
      <p>{t("Choose “Add to favourites” on any file or folder to see it here.")}</p>
    </Empty>
  );
  return <Found name={t("Favourites")} empty={nothing} />;
}

export function Found(
  { name, empty, children }: { name: string; empty: JSX.Element; children?: ComponentChildren },
): JSX.Element {
  const { error } = listing.value;
  return (
    <>
      <div class="head">
        <h1 class="title">{name}</h1>
        <div class="buttons">
          <LayoutButtons />
        </div>
      </div>
      {children}
      {error ? <LoadError error={error} retry={refresh} /> : <List name={name} empty={empty} />}
    </>
  );
}
