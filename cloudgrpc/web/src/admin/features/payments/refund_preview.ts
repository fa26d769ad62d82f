/** Describe what a refund would leave a customer. */
import { day, size } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { RefundPreview } from "../../../lib/rpc_types.ts";

export function describeRefund({ email, quotaBytes, until, formerUntil }: RefundPreview): string {
  return [
    t("After the refund, {email} will have {size} of storage.", { email, size: size(quotaBytes) }),
    until
      ? t("Their plan will expire on {day}.", { day: day(until) })
      : formerUntil && t("Their plan will expire immediately."),
    formerUntil && formerUntil !== until &&
    t("Without the refund, it would expire on {day}.", { day: day(formerUntil) }),
  ].filter(Boolean).join(" ");
}
