/** The drag handle at the edge of the timeline, for jumping to any month. */
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { t } from "../../lib/language.ts";
import { Icon } from "../../ui/parts.tsx";
import { monthName } from "./dates.ts";
import { anchorAt, type Layout, offsetToTrack, trackPositions, trackToOffset } from "./layout.ts";
import type { Scrolling } from "./scrolling.ts";

const YEAR_GAP = .05; // fraction of the track, so year labels don't overlap
const MONTHS_PER_KEY: Record<string, number> = {
  ArrowDown: 1,
  ArrowUp: -1,
  PageDown: 12,
  PageUp: -12,
  End: Infinity,
  Home: -Infinity,
};

export function TimelineHandle({ layout, y, screen, jump }: Scrolling): JSX.Element {
  const track = useRef<HTMLDivElement>(null);
  const [held, setHeld] = useState<number | undefined>(undefined);
  const grip = useRef(0);
  const { sections } = layout;
  const { month } = anchorAt(layout, held === undefined ? y : trackToOffset(layout, held, screen));
  const at = sections.findIndex(({ key }) => key === month);
  const position = held ?? offsetToTrack(layout, y);
  // The track starts below any content above the photos, and doesn't move during a drag.
  const above = useRef(0);
  if (held === undefined) above.current = Math.max(0, innerHeight - screen - y);

  const getTrackPosition = ({ clientY }: PointerEvent) => {
    const { top, height } = track.current!.getBoundingClientRect();
    return (clientY - top) / height;
  };
  const drag = (event: PointerEvent) => {
    const next = Math.max(0, Math.min(1, getTrackPosition(event) - grip.current));
    setHeld(next);
    jump(next ? trackToOffset(layout, next, screen) : -screen);
  };
  const handlePointerDown = (event: PointerEvent) => {
    track.current!.setPointerCapture(event.pointerId);
    grip.current = (event.target as Element).closest("[role=slider]") ? getTrackPosition(event) - position : 0;
    if (grip.current) setHeld(position);
    else drag(event);
  };
  const handleKeyDown = (event: KeyboardEvent) => {
    if (!(event.key in MONTHS_PER_KEY)) return;
    event.preventDefault();
    jump(sections[Math.max(0, Math.min(sections.length - 1, at + MONTHS_PER_KEY[event.key]))].top);
  };
  return (
    <div
      ref={track}
      class={`track ${held === undefined ? "" : "held"}`}
      style={{ "--above": `${above.current}px` }}
      onPointerDown={handlePointerDown}
      onPointerMove={(event) => held !== undefined && drag(event)}
      onLostPointerCapture={() => setHeld(undefined)}
    >
      {yearLabels(layout).map(([year, begin]) => (
        <span key={year} class="year" aria-hidden="true" style={{ top: `${begin * 100}%` }}>{year}</span>
      ))}
      <div
        class="handle"
        role="slider"
        tabIndex={0}
        aria-label={t("Jump to month")}
        aria-orientation="vertical"
        aria-valuemin={1}
        aria-valuemax={sections.length}
        aria-valuenow={sections.length - at}
        aria-valuetext={monthName(month)}
        style={{ top: `${position * 100}%` }}
        onKeyDown={handleKeyDown}
      >
        <b>{monthName(month)}</b>
        <Icon name="up-down" class="s" />
      </div>
    </div>
  );
}

/** Return the year labels that fit beside the track, each with its starting position. */
function yearLabels(layout: Layout): [string, number][] {
  const [track, years] = [trackPositions(layout), [] as [string, number][]];
  for (const [at, { key }] of layout.sections.entries()) {
    const isNew = key.slice(0, 4) !== layout.sections[at - 1]?.key.slice(0, 4);
    if (isNew && track[at] >= (years.at(-1)?.[1] ?? -1) + YEAR_GAP) years.push([key.slice(0, 4), track[at]]);
  }
  return years;
}
