/** A breakdown of disk usage across all nodes. */
import type { JSX } from "preact";
import { size } from "../../../lib/format.ts";
import { type Message, msg, t, translate } from "../../../lib/language.ts";
import type { DiskSpace } from "../../../lib/rpc_types.ts";
import { num } from "../../lib/api.ts";
import { cluster } from "../../lib/live_updates.ts";
import { formatUsage } from "../../lib/texts.ts";

const PARTS: [keyof DiskSpace, Message, colour: string][] = [
  ["liveBytes", msg("Files"), "folder"],
  ["historyBytes", msg("Previous versions and trash"), "video"],
  ["replicaBytes", msg("Extra copies"), "sheet"],
  ["deletedBytes", msg("Deleted, not yet freed"), "archive"],
  ["otherBytes", msg("Incomplete uploads and overhead"), "other"],
  ["freeBytes", msg("Free"), "free"],
];

export function StoragePool(): JSX.Element {
  const { disk = {}, globalCapacityBytes, zoneSafeBytes } = cluster.value;
  const widths = PARTS.map(([part]) => Math.max(0, 100 * num(disk[part]) / Math.max(1, num(globalCapacityBytes))));
  return (
    <section class="chart">
      <p class="spread">
        <b>{t("Storage pool")}</b>
        <span class="quiet">{formatUsage(disk.usedBytes, globalCapacityBytes)}</span>
      </p>
      <svg class="bar tall" aria-hidden="true">
        {PARTS.map(([part, , colour], at) => (
          <rect
            key={part}
            class={colour}
            x={`${widths.slice(0, at).reduce((sum, width) => sum + width, 0)}%`}
            width={`${widths[at]}%`}
            height="100%"
          />
        ))}
      </svg>
      <ul class="legend">
        {PARTS.map(([part, name, colour]) => (
          <li key={part}>
            <span class={`swatch ${colour}`} />
            {translate(name)}
            <span class="num">{size(disk[part])}</span>
          </li>
        ))}
      </ul>
      {num(zoneSafeBytes) > 0 && (
        <p class="quiet">
          {t("Capacity if each copy is stored in a different zone: {size}", { size: size(zoneSafeBytes) })}
        </p>
      )}
      {num(disk.savedBytes) > 0 && (
        <p class="quiet">{t("Compression is saving {size} on the nodes.", { size: size(disk.savedBytes) })}</p>
      )}
    </section>
  );
}
