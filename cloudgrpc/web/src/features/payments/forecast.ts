/** Describe the gateway's forecast of an order for time-limited storage. */
import { day, size } from "../../lib/format.ts";
import { plural, t } from "../../lib/language.ts";
import type { OrderForecast } from "../../lib/rpc_types.ts";

export function describeForecast({ start, validFrom, validUntil, replacedBytes, creditedDays }: OrderForecast): string {
  const until = day(validUntil!);
  if (start === "extends") return t("This will extend your current plan until {until}.", { until });
  if (start === "later") {
    return t("This plan will start on {from} and last until {until}.", { from: day(validFrom!), until });
  }
  if (!replacedBytes) return t("This plan will start as soon as you pay and last until {until}.", { until });
  const replacement = t("This plan will replace your current {size} plan immediately and last until {until}.", {
    size: size(replacedBytes),
    until,
  });
  if (!creditedDays) return replacement;
  const credit = t(
    plural(
      "This includes {n} extra day as credit for the time left on your current plan.",
      "This includes {n} extra days as credit for the time left on your current plan.",
    ),
    { n: creditedDays },
  );
  return `${replacement} ${credit}`;
}
