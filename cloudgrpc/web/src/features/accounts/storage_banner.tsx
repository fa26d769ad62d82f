/**
 * A banner warning that storage is nearly full, expires soon or has expired. A dismissed banner reappears if the
 * problem comes back.
 */
import type { JSX } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { day, daysLeft, size } from "../../lib/format.ts";
import { t } from "../../lib/language.ts";
import { address } from "../../lib/router.ts";
import {
  account,
  hasNoShop,
  isNearlyFull,
  isSelling,
  offer,
  serverNow,
  startupData,
  storage,
} from "../../lib/session.ts";
import { Link } from "../../ui/link.tsx";
import { Icon, IconButton } from "../../ui/parts.tsx";

interface StorageWarning {
  text: string;
  /** The value saved when the banner is dismissed. Without it, the banner can't be dismissed. */
  reason?: string;
  isRenewable?: boolean;
}

/** Return the most urgent storage warning, if any. */
export function getStorageWarning(): StorageWarning | undefined {
  if (!storage.value) return;
  const { keptBytes, quotaBytes } = storage.value;
  const { endedAt, until, isEnding, storageBytes, isRenewalPaid, nextQuotaBytes } = offer.value?.plan ?? {};
  const isRenewable = !isRenewalPaid;
  const ended = endedAt && t("Your paid storage expired on {day}.", { day: day(endedAt) });
  if (ended && keptBytes >= quotaBytes) {
    return {
      text: `${ended} ${t("You can still download and delete files, but you can't add new ones.")}`,
      isRenewable,
    };
  }
  if (isEnding && until) {
    const expiry = t("Your {size} of storage expires on {day}.", { size: size(storageBytes), day: day(until) });
    const drop = t("Your storage will then drop to {size}.", { size: size(nextQuotaBytes) });
    const reason = `${until} ${daysLeft(until, serverNow()) > 1}`;
    return { text: isRenewable ? expiry : `${expiry} ${drop}`, reason, isRenewable };
  }
  if (!quotaBytes && !keptBytes) {
    const why = t(
      "Free storage is limited to one account per email inbox. If the server is full, you'll get yours as soon as there's room.",
    );
    const isExplained = Number(startupData.newAccountBytes) && !hasNoShop.value;
    return { text: `${t("This account doesn't have any storage yet.")} ${isExplained ? why : ""}` };
  }
  if (isNearlyFull()) {
    const text = keptBytes < quotaBytes
      ? t("You only have {size} left. Uploads will stop when your storage is full.", {
        size: size(quotaBytes - keptBytes),
      })
      : t("Your storage is full. You can still download and delete files.");
    return { text, reason: String(quotaBytes) };
  }
  if (ended && !until) return { text: ended, reason: endedAt, isRenewable };
}

export function BuyLink(
  { of, class: style, onClick }: { of?: StorageWarning | undefined; class: string; onClick?: () => void },
): JSX.Element {
  return (
    <Link class={style} href={of?.isRenewable ? "/buy?renew=1" : "/buy"} onClick={onClick}>
      {of?.isRenewable ? t("Renew {plan}", { plan: offer.value?.plan?.tierName }) : t("Buy storage")}
    </Link>
  );
}

export function StorageBanner(): JSX.Element | null {
  const [, redraw] = useState({});
  const key = `nearly full ${account.value?.userId}`;
  const found = getStorageWarning();
  const isKnown = !!(storage.value && offer.value && account.value);
  const hasOwnNote = address.value.place === "storage";
  const dismiss = () => {
    localStorage.setItem(key, found?.reason ?? "");
    redraw({});
  };
  // Following the banner's link dismisses it, except for a renewal reminder. That stays until it's explicitly
  // dismissed, because the purchase may still fail.
  const markSeen = () => void (found?.isRenewable || dismiss());
  useLayoutEffect(() => {
    if (!isKnown) return;
    if (!found) localStorage.removeItem(key);
    else if (hasOwnNote) markSeen();
  }, [key, isKnown, found?.reason, found?.text, hasOwnNote]);
  if (!found || !isKnown || hasOwnNote || localStorage.getItem(key) === found.reason) return null;
  return (
    <div class="note warn">
      <Icon name="warning" />
      <p>{found.text}</p>
      <span class="buttons">
        {isSelling.value
          ? <BuyLink of={found} class="button" onClick={markSeen} />
          : <Link class="button" href="/storage" onClick={markSeen}>{t("View storage usage")}</Link>}
        {found.reason && <IconButton icon="close" name={t("Dismiss")} onClick={dismiss} />}
      </span>
    </div>
  );
}
