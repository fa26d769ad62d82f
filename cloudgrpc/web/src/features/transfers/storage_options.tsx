/** What the user can do when uploads are waiting for storage. */
import type { JSX } from "preact";
import { call } from "../../lib/api.ts";
import { size } from "../../lib/format.ts";
import { t } from "../../lib/language.ts";
import { useLoaded } from "../../lib/loading.ts";
import { hasNoShop, isSelling, storage } from "../../lib/session.ts";
import type { Shortage } from "../../lib/storage_needed.ts";
import { Link } from "../../ui/link.tsx";
import type { Summary } from "./summary.ts";

export interface StorageOptionsProps {
  sum: Summary;
  shortage: Shortage | undefined;
}

/** Show how to make room when uploads are waiting for it. Freeing up space comes first if that would be enough. */
export function StorageOptions(
  { sum, shortage }: StorageOptionsProps,
): JSX.Element | null {
  if (!sum.full || sum.active) return null;
  // Until the gateway has responded, don't urge a purchase that may be unnecessary.
  const mustBuy = isSelling.value && !!shortage && !shortage.isDeletingEnough;
  return (
    <>
      <ReclaimableStorage key={storage.value?.usedBytes} />
      {hasNoShop.value && <p class="past small">{t("The admin can give you more storage.")}</p>}
      {!mustBuy && (
        <Link class="button main wide" href="/storage">
          {shortage?.isDeletingEnough ? t("Free up space") : t("View storage usage")}
        </Link>
      )}
      {isSelling.value && (
        <Link class={mustBuy ? "button main wide" : "button wide"} href={`/buy?need=${sum.fullBytes}`}>
          {t("Buy storage")}
        </Link>
      )}
    </>
  );
}

/** Show the storage used by trash and previous versions, which the user can free up instead of buying more. */
function ReclaimableStorage(): JSX.Element | null {
  const { trashBytes, versionBytes } = useLoaded(() => call("StorageService/GetStorageUsage", {})).data ?? {};
  if (!Number(trashBytes ?? 0) && !Number(versionBytes ?? 0)) return null;
  return (
    <p class="past small">
      <Link href="/storage">
        {t("Your trash is using {trash} and previous versions are using {versions}.", {
          trash: size(trashBytes),
          versions: size(versionBytes),
        })}
      </Link>
    </p>
  );
}
