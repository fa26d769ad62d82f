/** Which rows of a long list are drawn. */

export interface View {
  /** Where the visible part begins, in pixels from the begin of the list. */
  top: number;
  height: number;
  rowHeight: number;
  count: number;
}
/** A row, or the height of all rows that are not drawn, in rows. */
export type Piece = { row: number } | { gap: number };
export type Range = readonly [first: number, end: number];

/** Up to this many entries are always drawn, so that the browser's own search finds them. */
export const FEW = 150;
const MARGIN = .25;

/** Return the rows to draw: those in view, and some above and below. `columns`: entries in a row. */
export function rowsInView({ top, height, rowHeight, count }: View, columns = 1): Range {
  if (count * columns <= FEW) return [0, count];
  const first = Math.floor((top - height * MARGIN) / rowHeight);
  const end = Math.ceil((top + height * (1 + MARGIN)) / rowHeight);
  return [Math.max(0, Math.min(first, count - 1)), Math.min(count, Math.max(end, 1))];
}

/** Return the rows of a range and the gaps around it. The row with the focus is always there. */
export function pieces([first, end]: Range, count: number, focused: number): Piece[] {
  const rows = [...Array(Math.max(0, end - first)).keys()].map((row) => row + first);
  if (focused >= 0 && focused < first) rows.unshift(focused);
  if (focused >= end && focused < count) rows.push(focused);
  const all: Piece[] = [];
  let next = 0;
  for (const row of rows) {
    if (row > next) all.push({ gap: row - next });
    all.push({ row });
    next = row + 1;
  }
  if (count > next) all.push({ gap: count - next });
  return all;
}
