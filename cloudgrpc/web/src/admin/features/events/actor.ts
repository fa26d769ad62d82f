/** Name the person who caused an event. */
import { t } from "../../../lib/language.ts";

const GATEWAY_KEY_NAME = "the gateway's own key";

/** `by` is an email address, or "operator" followed by the name of the admin's key, if it's known. */
export function formatActor(by = ""): string {
  const [role, ...words] = by.split(" ");
  if (role !== "operator") return by;
  const name = words.join(" ");
  return name && name !== GATEWAY_KEY_NAME ? t("Admin ({name})", { name }) : t("Admin");
}
