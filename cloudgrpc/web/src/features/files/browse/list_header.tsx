/** The controls above a file list: layout, sort order and the selection bar. */
import type { JSX } from "preact";
import { size } from "../../../lib/format.ts";
import { type Message, msg, plural, t, translate } from "../../../lib/language.ts";
import { openMenu } from "../../../ui/menu.tsx";
import { ClearSelection, Icon, IconButton } from "../../../ui/parts.tsx";
import { getActions, openOtherActions } from "../actions/file_actions.tsx";
import { isGrid, searchOrder } from "./layout.ts";
import { getOrder, isSortedByDate, listing, selectedEntries, shownIds } from "./listing.ts";
import { isListWhole, selectAll } from "./select_all.ts";
import { clearSelection, selection } from "./selection.ts";
import { type Column, nextSortOrder } from "./sorting.ts";

const COLUMNS: [Column, Message][] = [["name", msg("Name")], ["changed", msg("Modified")], ["size", msg("Size")]];
const SORT_OPTIONS: [Column, isDown: boolean, Message][] = [
  ["name", false, msg("A to Z")],
  ["name", true, msg("Z to A")],
  ["changed", true, msg("Newest first")],
  ["changed", false, msg("Oldest first")],
  ["size", true, msg("Largest first")],
  ["size", false, msg("Smallest first")],
];

/** The sort and layout buttons. Hidden when the list is empty. */
export function LayoutButtons(): JSX.Element | null {
  if (!shownIds.value.length) return null;
  return (
    <>
      {!isSortedByDate(listing.value.path) && (
        <IconButton
          icon="sort"
          name={t("Sort")}
          aria-haspopup="menu"
          onClick={(event) => openSortMenu(event.currentTarget)}
        />
      )}
      <IconButton
        icon={isGrid.value ? "list" : "grid"}
        name={t(isGrid.value ? "List view" : "Grid view")}
        onClick={() => isGrid.value = !isGrid.value}
      />
    </>
  );
}

function openSortMenu(beside: Element): void {
  const order = getOrder();
  const items = SORT_OPTIONS.map(([column, isDown, text]) => ({
    icon: order.value?.column === column && order.value.isDown === isDown ? "check" : "",
    text: translate(text),
    run: () => order.value = { column, isDown },
  }));
  const best = { icon: order.value ? "" : "check", text: t("Best match"), run: () => order.value = null };
  openMenu(beside, t("Sort"), [order === searchOrder ? [best, ...items] : items]);
}

export function ColumnHeaders(): JSX.Element {
  const tabIndex = selectedEntries.value.length ? -1 : 0; // The selection bar covers the column headers.
  const isAll = isListWhole.value && selectedEntries.value.length === shownIds.value.length;
  const isSortable = !isSortedByDate(listing.value.path);
  const order = getOrder();
  const direction = order.value?.isDown ? "descending" : "ascending";
  return (
    <div class="row heads" role="row" aria-rowindex={1}>
      <div class="pick" role="columnheader">
        <label class="sr" for="select-all">{t("Select all")}</label>
        <input
          id="select-all"
          type="checkbox"
          tabIndex={tabIndex}
          checked={isAll}
          onChange={() => isAll ? selection.value = clearSelection(selection.value) : selectAll()}
        />
        <span class="box">
          <Icon name="check" />
        </span>
      </div>
      {COLUMNS.map(([column, name]) => (
        <div
          key={column}
          class={column === "size" ? "num" : ""}
          role="columnheader"
          aria-sort={isSortable && order.value?.column === column ? direction : undefined}
        >
          {!isSortable ? translate(name) : (
            <button
              type="button"
              tabIndex={tabIndex}
              onClick={() => order.value = nextSortOrder(order.value, column)}
            >
              {translate(name)}
              {order.value?.column === column && <Icon name="down" class="s" />}
            </button>
          )}
        </div>
      ))}
      <div role="columnheader">
        <span class="sr">{t("More")}</span>
      </div>
    </div>
  );
}

export function SelectionBar(): JSX.Element | null {
  const entries = selectedEntries.value;
  if (!entries.length) return null;
  const bytes = entries.reduce((sum, entry) => sum + entry.size, 0);
  return (
    <div class="picked" role="toolbar" aria-label={t("Selection")}>
      <ClearSelection count={entries.length} clear={() => selection.value = clearSelection(selection.value)} />
      <span class="count" role="status">
        {t(plural("{n} selected", "{n} selected"), { n: entries.length })} <span class="quiet">{size(bytes)}</span>
      </span>
      {getActions(entries).flat().filter(({ bar }) => bar).map(({ icon, text, short, run, bar }) => (
        <button key={text} type="button" class={`button plain ${bar === "wide" ? "later" : ""}`} onClick={run}>
          <Icon name={icon} />
          <span>{short ?? text}</span>
        </button>
      ))}
      <button
        type="button"
        class="button plain"
        aria-haspopup="menu"
        onClick={(event) => openOtherActions(event.currentTarget, entries, ({ bar }) => bar === "all")}
      >
        <Icon name="more" />
        <span>{t("More")}</span>
      </button>
    </div>
  );
}
