/** A file list, shown as rows or tiles. Only the visible part is rendered. */
import type { JSX, RefObject } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { plural, t } from "../../../lib/language.ts";
import { address } from "../../../lib/router.ts";
import { Waiting } from "../../../ui/loading_states.tsx";
import { dragHandlers } from "./dragging.ts";
import { ColumnHeaders, SelectionBar } from "./list_header.tsx";
import { Item } from "./item.tsx";
import { handleListKey } from "./keyboard.ts";
import { isGrid } from "./layout.ts";
import { listing, shownEntries, shownIds } from "./listing.ts";
import { pointerHandlers } from "./pointer_events.ts";
import { getVisibleRows, layOutRows } from "./rows_in_view.ts";
import { renamingId, selection } from "./selection.ts";

/** The scroll position of each list, by URL. */
const scrollPositions = new Map<string, number>();

export function List({ name, empty, asTiles }: { name: string; empty: JSX.Element; asTiles?: boolean }): JSX.Element {
  const { entries, isComplete, path } = listing.value;
  const isTile = asTiles ?? isGrid.value;
  if (!shownEntries.value.length) return isComplete ? empty : <Waiting />;
  const hasSnippets = entries.some(({ match }) => match);
  return (
    <div class={`files ${selection.value.picked.size ? "picking" : ""} ${hasSnippets ? "with-snippets" : ""}`}>
      <SelectionBar />
      {isTile && <p class="row heads tiles-head">{t(plural("{n} item", "{n} items"), { n: entries.length })}</p>}
      <Grid key={`${path} ${isTile}`} name={name} isTile={isTile} />
    </div>
  );
}

function Grid({ name, isTile }: { name: string; isTile: boolean }): JSX.Element {
  const body = useRef<HTMLDivElement>(null);
  const entries = shownEntries.value;
  const { first, end, columns, rowHeight } = useVisibleRows(body, entries.length);
  const current = Math.max(0, shownIds.value.indexOf(selection.value.current));
  useRowFocus(body, entries[current]?.id, rowHeight > 0);
  const count = Math.ceil(entries.length / columns);
  const heads = isTile ? 0 : 1;
  const drawn = layOutRows([Math.min(first, count), Math.min(end, count)], count, Math.floor(current / columns));
  let gaps = 0;
  return (
    <div
      role="grid"
      aria-label={name}
      aria-rowcount={entries.length + heads}
      aria-multiselectable="true"
      aria-busy={!listing.value.isComplete}
    >
      {!isTile && <ColumnHeaders />}
      <div
        ref={body}
        role="rowgroup"
        class={isTile ? "tiles" : ""}
        onKeyDown={(event) => handleListKey(event, columns, Math.floor(innerHeight / rowHeight) - 2)}
        {...pointerHandlers}
        {...dragHandlers}
      >
        {drawn.flatMap((piece) =>
          "gap" in piece
            ? <div key={gaps++} class="gap" style={{ height: `${piece.gap * rowHeight}px` }} />
            : entries.slice(piece.row * columns, (piece.row + 1) * columns).map((entry, column) => (
              <Item
                key={entry.id}
                entry={entry}
                number={piece.row * columns + column + heads + 1}
                isTile={isTile}
                isPicked={selection.value.picked.has(entry.id)}
                isCurrent={entry === entries[current]}
                isRenamed={renamingId.value === entry.id}
              />
            ))
        )}
      </div>
    </div>
  );
}

/**
 * Track the visible rows as the window is scrolled or resized.
 *
 * Sizes are measured because they depend on the screen and the font size.
 */
function useVisibleRows(body: RefObject<HTMLElement | null>, entries: number) {
  const [view, setView] = useState({ first: 0, end: 1, columns: 1, rowHeight: 0 });
  const { path } = address.peek();
  useLayoutEffect(() => {
    const measure = () => {
      const row = body.current?.querySelector("[role=row]");
      if (!body.current || !row) return;
      const columns = getComputedStyle(body.current).gridTemplateColumns.split(" ").length;
      // Bounding rectangles lose precision far down a list, but the computed height doesn't.
      const rowHeight = parseFloat(getComputedStyle(row).height);
      const top = -body.current.getBoundingClientRect().top;
      const [first, end] = getVisibleRows(
        { top, height: innerHeight, rowHeight, count: Math.ceil(entries / columns) },
        columns,
      );
      const next = { first, end, columns, rowHeight };
      setView((last) => JSON.stringify(last) === JSON.stringify(next) ? last : next);
    };
    const scroll = () => {
      if (address.peek().path === path) scrollPositions.set(path, scrollY);
      measure();
    };
    measure();
    addEventListener("scroll", scroll);
    addEventListener("resize", measure);
    return () => {
      removeEventListener("scroll", scroll);
      removeEventListener("resize", measure);
    };
  }, [entries]);
  useLayoutEffect(() => {
    if (view.rowHeight) scrollTo(0, scrollPositions.get(path) ?? 0);
  }, [view.rowHeight > 0]);
  return view;
}

/** Keep focus on the current row, unless the user has focused another part of the page. */
function useRowFocus(body: RefObject<HTMLElement | null>, id: string | undefined, isMeasured: boolean): void {
  useLayoutEffect(() => {
    const active = document.activeElement;
    if (!isMeasured || renamingId.value || !(active?.matches("body, h1") || body.current?.contains(active))) return;
    const row = body.current?.querySelector<HTMLElement>('[tabindex="0"]');
    row?.focus({ preventScroll: true });
    if (selection.value.current === id) row?.scrollIntoView({ block: "nearest" });
  }, [id, isMeasured, renamingId.value, selection.value.current]);
}
