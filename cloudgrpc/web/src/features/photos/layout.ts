/** Where months and their square tiles lie. All lengths are in CSS pixels from the top of the first month. */

export interface Section {
  key: string;
  count: number;
  top: number;
  height: number;
}
export interface Layout {
  sections: Section[];
  columns: number;
  /** From one tile to the next, across and down. */
  step: number;
  heading: number;
  height: number;
}
/** A height in the timeline that survives another width and new photos: a month, and how many of its tiles lie above. */
export interface Place {
  month: string;
  /** Not whole while a row is partly above. */
  skip: number;
}

export const GAP = 2;
const TILE = 150; // a thumbnail has 256 pixels
const MIN_COLUMNS = 3;

export function layoutOf(months: readonly { key: string; count: number }[], width: number, heading: number): Layout {
  const columns = Math.max(MIN_COLUMNS, Math.round(width / TILE));
  const step = (width + GAP) / columns;
  let height = 0;
  const sections = months.map(({ key, count }) => {
    const section = { key, count, top: height, height: heading + Math.ceil(count / columns) * step };
    height += section.height;
    return section;
  });
  return { sections, columns, step, heading, height };
}

/** Return the place at the lower edge of a heading that sticks at `y`. */
export function placeAt({ sections, columns, step }: Layout, y: number): Place {
  const { key, top } = sections.findLast((section) => section.top <= y + 1) ?? sections[0];
  return { month: key, skip: Math.max(0, y - top) / step * columns };
}

/** Return the height of a place. A month without photos gives the next older one. */
export function heightOf({ sections, columns, step }: Layout, { month, skip }: Place): number {
  const { key, top, height } = sections.find((section) => section.key <= month) ?? sections.at(-1)!;
  return top + (key === month ? Math.min(skip / columns * step, height) : 0);
}

/** Return the first tile of a section between two heights, and the one after the last. */
export function tilesBetween(layout: Layout, { top, count }: Section, from: number, to: number): [number, number] {
  const rows = (y: number) => (y - top - layout.heading) / layout.step;
  const within = (row: number) => Math.max(0, Math.min(count, row * layout.columns));
  return [within(Math.floor(rows(from))), within(Math.ceil(rows(to)))];
}

/**
 * Return where each month begins on the handle's track, from 0 to 1, and 1 for the end. Half of the track is shared
 * equally, so that a finger can reach a month of three photos beside one of three thousand.
 */
export function trackOf({ sections, height }: Layout): number[] {
  return [...sections.map(({ top }, at) => (top / height + at / sections.length) / 2), 1];
}

/** Return the position on the track for a height. */
export function onTrack(layout: Layout, y: number): number {
  const at = Math.max(0, layout.sections.findLastIndex(({ top }) => top <= y + 1));
  const [{ top, height }, track] = [layout.sections[at], trackOf(layout)];
  return track[at] + Math.max(0, Math.min(1, (y - top) / height)) * (track[at + 1] - track[at]);
}

/** Return the height for a position on the track. Within a month, it goes by whole screens from its heading. */
export function fromTrack(layout: Layout, position: number, screen: number): number {
  const track = trackOf(layout);
  const at = Math.max(0, track.slice(0, -1).findLastIndex((begin) => begin <= position));
  const { top, height } = layout.sections[at];
  const part = Math.max(0, Math.min(1, (position - track[at]) / (track[at + 1] - track[at])));
  return top + Math.floor(part * Math.max(0, height - screen / 2) / screen) * screen;
}
