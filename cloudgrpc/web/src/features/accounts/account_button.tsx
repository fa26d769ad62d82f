/** The top bar's button for the account menu. */
import type { JSX } from "preact";
import { t } from "../../lib/language.ts";
import { account } from "../../lib/session.ts";
import { Avatar } from "../../ui/avatar.tsx";
import { withLater } from "../../ui/lazy.tsx";

export function AccountButton(): JSX.Element {
  const open = (button: Element) => withLater<typeof import("./later.ts")>((later) => later.openAccountMenu(button));
  return (
    <button
      type="button"
      class="button plain who"
      aria-label={t("Account menu")}
      aria-haspopup="menu"
      onClick={(event) => open(event.currentTarget)}
    >
      <Avatar name={account.value?.fullName || account.value?.email} />
    </button>
  );
}
