/** Work out which rows of a long list to render. */

export interface View {
  /** The start of the visible area, in pixels from the top of the list. */
  top: number;
  height: number;
  rowHeight: number;
  count: number;
}
/** Either a row, or a spacer for rows that aren't rendered. The spacer's height is measured in rows. */
export type RowOrGap = { row: number } | { gap: number };
export type RowRange = readonly [first: number, end: number];

/** Lists with up to this many entries are rendered in full, so that the browser's find in page feature works. */
export const RENDER_ALL_LIMIT = 150;
const OVERSCAN = .25;

/** Return the visible rows plus a margin above and below. `columns` is the number of entries per row. */
export function getVisibleRows({ top, height, rowHeight, count }: View, columns = 1): RowRange {
  if (count * columns <= RENDER_ALL_LIMIT) return [0, count];
  const first = Math.floor((top - height * OVERSCAN) / rowHeight);
  const end = Math.ceil((top + height * (1 + OVERSCAN)) / rowHeight);
  return [Math.max(0, Math.min(first, count - 1)), Math.min(count, Math.max(end, 1))];
}

/** Return the rows in a range and the spacers around them. The focused row is always included. */
export function layOutRows([first, end]: RowRange, count: number, focused: number): RowOrGap[] {
  const rows = [...Array(Math.max(0, end - first)).keys()].map((row) => row + first);
  if (focused >= 0 && focused < first) rows.unshift(focused);
  if (focused >= end && focused < count) rows.push(focused);
  const all: RowOrGap[] = [];
  let next = 0;
  for (const row of rows) {
    if (row > next) all.push({ gap: row - next });
    all.push({ row });
    next = row + 1;
  }
  if (count > next) all.push({ gap: count - next });
  return all;
}
