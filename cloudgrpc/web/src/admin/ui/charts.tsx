/**
 * Progress bars and small charts. Lengths are set as SVG attributes because the Content Security Policy forbids inline
 * styles.
 */
import type { JSX } from "preact";
import { t } from "../../lib/language.ts";
import { num } from "../lib/api.ts";

const WARNING_PERCENT = 90;

/** A usage bar. Set `isWork` if it shows progress, so that a nearly full bar isn't styled as a warning. */
export function Bar(
  { name, part, all, isWork }: { name?: string; part?: string | number; all?: string | number; isWork?: boolean },
): JSX.Element {
  const length = Math.min(100, Math.floor(100 * num(part) / Math.max(1, num(all))));
  return (
    <svg class={isWork ? "bar stitch" : "bar"} role="progressbar" aria-label={name} aria-valuenow={length}>
      <line class="rest" x2="100%" y1="50%" y2="50%" />
      <line class={!isWork && length >= WARNING_PERCENT ? "warn" : ""} x2={`${length}%`} y1="50%" y2="50%" />
    </svg>
  );
}

export function Chart(
  { title, note, points, written }: {
    title: string;
    note: string;
    points: [label: string, value: number][];
    written: (value: number) => string;
  },
): JSX.Element {
  const highest = Math.max(0, ...points.map(([, value]) => value));
  const ceiling = t("max {max}", { max: written(highest) });
  return (
    <figure class="chart">
      <figcaption>
        <b>{title}</b>
        <span class="quiet">{note}</span>
      </figcaption>
      <svg
        viewBox={`0 0 ${points.length} 100`}
        preserveAspectRatio="none"
        role="img"
        aria-label={`${title}, ${ceiling}`}
      >
        {points.map(([label, value], at) =>
          value > 0 && (
            <path key={at} d={`M${at + .1} 100v-${Math.max(2, 100 * value / highest)}h.8V100z`}>
              <title>{label} · {written(value)}</title>
            </path>
          )
        )}
      </svg>
      <p class="axis">
        <span>{points[0]?.[0]}</span>
        <span>{ceiling}</span>
        <span>{points.at(-1)?.[0]}</span>
      </p>
    </figure>
  );
}
