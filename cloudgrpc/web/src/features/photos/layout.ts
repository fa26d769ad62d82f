/**
 * The layout of months and their square tiles. All lengths are in CSS pixels, measured from the top of the first month.
 */

export interface Section {
  key: string;
  count: number;
  top: number;
  height: number;
}
export interface Layout {
  sections: Section[];
  columns: number;
  /** The distance from one tile to the next, both horizontally and vertically. */
  step: number;
  heading: number;
  height: number;
}
/** A scroll position that survives resizing and new photos: a month, and how many of its tiles are scrolled past. */
export interface ScrollAnchor {
  month: string;
  /** Fractional when a row is partly scrolled past. */
  skip: number;
}

export const GAP = 2;
const TILE_PX = 150; // thumbnails are 256 pixels
const MIN_COLUMNS = 3;

export function computeLayout(
  months: readonly { key: string; count: number }[],
  width: number,
  heading: number,
): Layout {
  const columns = Math.max(MIN_COLUMNS, Math.round(width / TILE_PX));
  const step = (width + GAP) / columns;
  let height = 0;
  const sections = months.map(({ key, count }) => {
    const section = { key, count, top: height, height: heading + Math.ceil(count / columns) * step };
    height += section.height;
    return section;
  });
  return { sections, columns, step, heading, height };
}

/**
 * Return the scroll anchor for offset `y`: the month there, and how many of its tiles are scrolled past its sticky
 * heading.
 */
export function anchorAt({ sections, columns, step }: Layout, y: number): ScrollAnchor {
  const { key, top } = sections.findLast((section) => section.top <= y + 1) ?? sections[0];
  return { month: key, skip: Math.max(0, y - top) / step * columns };
}

/** Return the vertical offset of a scroll anchor. If its month has no photos, use the next older month. */
export function anchorOffset({ sections, columns, step }: Layout, { month, skip }: ScrollAnchor): number {
  const { key, top, height } = sections.find((section) => section.key <= month) ?? sections.at(-1)!;
  return top + (key === month ? Math.min(skip / columns * step, height) : 0);
}

/** Return the range of a section's tiles between two vertical offsets. The end is exclusive. */
export function tilesBetween(layout: Layout, { top, count }: Section, from: number, to: number): [number, number] {
  const rows = (y: number) => (y - top - layout.heading) / layout.step;
  const within = (row: number) => Math.max(0, Math.min(count, row * layout.columns));
  return [within(Math.floor(rows(from))), within(Math.ceil(rows(to)))];
}

/**
 * Return each month's starting position on the handle's track, from 0 to 1, followed by 1 for the end.
 *
 * Half of the track is divided equally between the months, so that a finger can hit a month with three photos next to
 * one with three thousand.
 */
export function trackPositions({ sections, height }: Layout): number[] {
  return [...sections.map(({ top }, at) => (top / height + at / sections.length) / 2), 1];
}

/** Convert a vertical offset to a position on the track. */
export function offsetToTrack(layout: Layout, y: number): number {
  const at = Math.max(0, layout.sections.findLastIndex(({ top }) => top <= y + 1));
  const [{ top, height }, track] = [layout.sections[at], trackPositions(layout)];
  return track[at] + Math.max(0, Math.min(1, (y - top) / height)) * (track[at + 1] - track[at]);
}

/** Convert a position on the track to a vertical offset, snapped to whole screens from the month's heading. */
export function trackToOffset(layout: Layout, position: number, screen: number): number {
  const track = trackPositions(layout);
  const at = Math.max(0, track.slice(0, -1).findLastIndex((begin) => begin <= position));
  const { top, height } = layout.sections[at];
  const part = Math.max(0, Math.min(1, (position - track[at]) / (track[at + 1] - track[at])));
  return top + Math.floor(part * Math.max(0, height - screen / 2) / screen) * screen;
}
