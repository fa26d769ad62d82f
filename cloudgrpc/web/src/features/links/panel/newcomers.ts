/**
 * Tell an owner what people without an account will need, according to the sign-up rule.
 *
 * The wording never depends on an address, because that would reveal who has an account.
 */
import { t } from "../../../lib/language.ts";
import { startupData } from "../../../lib/session.ts";

/** Return "" if anyone can sign up. The admin sees the addresses that were added, but not who opened a link. */
export function describeSignUpRule(route: "address" | "link"): string {
  // Single sign-on lets people sign up without an emailed code.
  if (startupData.hasNoCodes && !startupData.oidc) return t("New users need a sign-in link from the admin.");
  const rule = startupData.site?.join ?? "open";
  if (rule === "open") return "";
  if (rule === "closed") return t("This site isn't accepting new accounts.");
  const need = rule === "domain"
    ? t("New users need an email address from your organisation or an invitation from the admin.")
    : t("New users need an invitation from the admin.");
  const next = route === "address"
    ? t("Ask the admin to invite the people you've added.")
    : t("Add them by email address, so that the admin can see who to invite.");
  return `${need} ${next}`;
}
