/** An estimate of how much data and storage an upload will use. */
import type { JSX } from "preact";
import { size } from "../../lib/format.ts";
import { plural, t } from "../../lib/language.ts";
import { useLoaded } from "../../lib/loading.ts";
import { useShortage } from "../../lib/storage_needed.ts";
import { hasNoShop, isSelling, storage } from "../../lib/session.ts";
import { Link } from "../../ui/link.tsx";
import { MEGABYTE } from "./allowance.ts";
import { backupSettings } from "./preferences.ts";
import { Note } from "./parts.tsx";
import { estimateSmallerBytes, totalBytes } from "./resized_photos.ts";

interface EstimateProps {
  files: File[];
  /** The number of photos and videos in `files`. The remaining files accompany them. */
  photoCount: number;
  /** The number of additional photos and videos that are already in the drive. */
  presentCount: number;
  /** Whether smaller copies will be uploaded instead of the originals. */
  isSmaller: boolean;
}

export function Estimate({ files, photoCount, presentCount, isSmaller }: EstimateProps): JSX.Element {
  const { dailyMegabytes } = backupSettings.value;
  const { data: smaller } = useLoaded(
    () => isSmaller ? estimateSmallerBytes(files) : Promise.resolve(undefined),
    isSmaller,
  );
  const bytes = smaller ?? totalBytes(files);
  const days = dailyMegabytes ? Math.ceil(bytes / (dailyMegabytes * MEGABYTE)) : 1;
  const free = storage.value && Math.max(0, storage.value.quotaBytes - storage.value.keptBytes);
  const { missingBytes, isDeletingEnough } = useShortage(free !== undefined && bytes > free ? bytes : undefined) ?? {};
  const amount = !isSmaller ? size(bytes) : smaller ? t("about {size}", { size: size(bytes) }) : "…";
  return (
    <div class="stack" role="status">
      <p class="figure">
        <b>{t(plural("{n} item to upload", "{n} items to upload"), { n: photoCount })}</b>
        {presentCount > 0 &&
          t(plural("{n} is already in your drive", "{n} are already in your drive"), { n: presentCount })}
      </p>
      <dl>
        <dt>{t("Data usage")}</dt>
        <dd>
          {days > 1 ? t(plural("{amount} over {n} day", "{amount} over {n} days"), { amount, n: days }) : amount}
        </dd>
        <dt>{t("Storage")}</dt>
        <dd>{!free ? amount : t("{size} needed, {free} available", { size: amount, free: size(free) })}</dd>
      </dl>
      {free !== undefined && bytes > free && amount !== "…" && (
        <Note
          kind="warn"
          icon="warning"
          action={isDeletingEnough
            ? <Link class="button" href="/storage">{t("Free up space")}</Link>
            : isSelling.value && <Link class="button" href={`/buy?need=${Math.ceil(bytes)}`}>{t("Buy storage")}</Link>}
        >
          {t("There isn't enough storage for everything. You need {size} more.", {
            size: missingBytes ? size(missingBytes) : "…",
          })}
          {isDeletingEnough &&
            ` ${t("You can make enough room by emptying the trash and deleting previous versions.")}`}
          {hasNoShop.value && ` ${t("The admin can give you more storage.")}`}
        </Note>
      )}
    </div>
  );
}
