/** The storage page, which shows how much storage is used and what's using it. */
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { call, type Responses } from "../../../lib/api.ts";
import { size } from "../../../lib/format.ts";
import { fileKind, type Kind } from "../../../lib/kinds.ts";
import { type Message, msg, t, translate } from "../../../lib/language.ts";
import { useFresh } from "../../../lib/loading.ts";
import { useShortage } from "../../../lib/storage_needed.ts";
import { hasNoShop, isSelling, refreshPurchases, storage } from "../../../lib/session.ts";
import { Shown } from "../../../ui/loading_states.tsx";
import { Link } from "../../../ui/link.tsx";
import { Icon, KindIcon } from "../../../ui/parts.tsx";
import { rich } from "../../../ui/rich_text.tsx";
import { CleanupLink } from "../../cleanup/later.ts";
import { History, Prices, Sources, UnfinishedPayments } from "../../payments/later.ts";
import { BuyLink, getStorageWarning } from "../storage_banner.tsx";
import { DamagedFiles } from "./damaged_files.tsx";
import { AutoFreeCheckbox, DeletePreviousVersions, setAutoFree } from "./free_up_storage.tsx";
import { UnfinishedUploads } from "./unfinished_uploads.tsx";

type Usage = Responses["StorageService/GetStorageUsage"];

const NAMES: Record<Exclude<Kind, "folder">, Message> = {
  video: msg("Videos"),
  picture: msg("Pictures"),
  archive: msg("Archives"),
  pdf: msg("PDF"),
  text: msg("Documents"),
  sheet: msg("Spreadsheets"),
  audio: msg("Audio"),
  other: msg("Other files"),
};
const GAP_PERCENT = 0.3; // gap between file types, in percent of the bar's width

export function StoragePage(): JSX.Element {
  const usage = useFresh(() => call("StorageService/GetStorageUsage", {}), "", {
    reloadAfter: ["UploadService/CancelUpload", "HistoryService/DeleteOlderVersions"],
  });
  useEffect(() => void refreshPurchases(), []);
  return (
    <div class="column">
      <section>
        <h1 class="title">{t("Storage")}</h1>
        <UnfinishedPayments />
        <Shown of={usage}>{(data) => <Used usage={data} />}</Shown>
      </section>
      <DamagedFiles />
      {Number(usage.data?.reservedBytes ?? 0) > 0 && <UnfinishedUploads />}
      <Sources />
      <Prices />
      <History />
    </div>
  );
}

function Used({ usage }: { usage: Usage }): JSX.Element | null {
  if (!storage.value) return null;
  const { usedBytes, quotaBytes } = storage.value;
  const kinds = sumByKind(usage);
  return (
    <>
      <p class="figure">
        {rich(msg("{used} of {quota} used"), { used: <b>{size(usedBytes)}</b>, quota: size(quotaBytes) })}
      </p>
      <UsageBar kinds={kinds} quotaBytes={Math.max(quotaBytes, usedBytes)} />
      <StorageAdvice />
      <ul class="legend kinds">
        {kinds.map(([kind, bytes]) => (
          <li key={kind}>
            <KindIcon kind={kind} />
            {translate(NAMES[kind])}
            <svg class="bar" aria-hidden="true">
              <rect class={kind} width={`${Math.max(1, 100 * bytes / kinds[0][1])}%`} height="100%" />
            </svg>
            <span class="num">{size(bytes)}</span>
          </li>
        ))}
      </ul>
      {kinds.length > 0 && <CleanupLink />}
      {/* Translators: Followed by the trash and previous versions, which count towards the storage used. */}
      <h2>{t("Included in this total")}</h2>
      <ul class="legend">
        <li>
          <Icon name="trash" class="other" />
          <Link href="/trash">{t("Trash")}</Link>
          <span class="num">{size(usage.trashBytes)}</span>
        </li>
        <li>
          <Icon name="clock" class="other" />
          {t("Previous versions")}
          <span class="num">{size(usage.versionBytes)}</span>
        </li>
        {Number(usage.reservedBytes ?? 0) > 0 && (
          <li>
            <Icon name="upload" class="other" />
            {t("Unfinished uploads")}
            <span class="num">{size(usage.reservedBytes)}</span>
          </li>
        )}
      </ul>
      {Number(usage.versionBytes ?? 0) > 0 && <DeletePreviousVersions />}
      <AutoFreeCheckbox />
    </>
  );
}

/** Show the one action that fixes a storage shortage. Emails about a full drive link here. */
function StorageAdvice(): JSX.Element | null {
  const found = getStorageWarning();
  const { missingBytes, isLow, isFreeingEnough, isDeletingEnough } = useShortage(0) ?? {};
  const buy = isSelling.value ? <BuyLink of={found} class="button main" /> : null;
  if (!found && !isLow) return buy && <div class="buttons">{buy}</div>;
  const canMakeRoom = isFreeingEnough || isDeletingEnough;
  const words = [
    found?.text,
    missingBytes && t("You need {size} more storage.", { size: size(missingBytes) }),
    isFreeingEnough
      ? t(
        "You can make enough room by letting us permanently delete your oldest trash items and previous versions as needed.",
      )
      : isDeletingEnough && t("You can make enough room by emptying the trash and deleting previous versions."),
    !canMakeRoom && isLow && !(buy && missingBytes) && t("Empty the trash or delete files to free up space."),
    hasNoShop.value && !canMakeRoom && t("The admin can give you more storage."),
  ];
  return (
    <>
      <div class="note warn">
        <Icon name="warning" />
        <p>{words.filter(Boolean).join(" ")}</p>
        {isFreeingEnough
          ? (
            <button type="button" class="button main" onClick={() => setAutoFree(true)}>
              {t("Free up space automatically")}
            </button>
          )
          : !canMakeRoom && buy}
      </div>
      {canMakeRoom && isSelling.value && (
        <div class="buttons">
          <BuyLink of={found} class="button" />
        </div>
      )}
    </>
  );
}

type Share = [kind: Exclude<Kind, "folder">, bytes: number];

/** Sum the usage of MIME types by file kind, largest first. */
export function sumByKind(usage: Usage): Share[] {
  const sums = new Map<Share[0], number>();
  for (const [mime, bytes] of Object.entries(usage.usageByType ?? {})) {
    const kind = fileKind("", mime) as Share[0];
    sums.set(kind, (sums.get(kind) ?? 0) + Number(bytes));
  }
  return [...sums].filter(([, bytes]) => bytes > 0).sort((a, b) => b[1] - a[1]);
}

function UsageBar({ kinds, quotaBytes }: { kinds: Share[]; quotaBytes: number }): JSX.Element {
  let from = 0;
  const parts = kinds.map(([kind, bytes]) => {
    const width = 100 * bytes / quotaBytes;
    const part = (
      <rect key={kind} class={kind} x={`${from}%`} width={`${Math.max(width - GAP_PERCENT, 0.1)}%`} height="100%" />
    );
    from += width;
    return part;
  });
  return (
    <svg class="bar tall" role="img" aria-label={`${t("Storage used")}: ${Math.round(from)}%`}>
      <line class="rest" x2="100%" y1="50%" y2="50%" />
      {parts}
    </svg>
  );
}
