/** The account menu: who is signed in, the language, and signing out. */
import { errorText } from "../../lib/errors.ts";
import { choose, language, LANGUAGES, t } from "../../lib/language.ts";
import { navigate } from "../../lib/router.ts";
import { account, NO_EMAIL_SUFFIX } from "../../lib/session.ts";
import { Avatar } from "../../ui/avatar.tsx";
import { toast } from "../../ui/dialogs.tsx";
import { SIGN_OUT } from "../../ui/later_icons.ts";
import { openMenu } from "../../ui/menu.tsx";
import { confirmAndSignOut } from "./signing_out.ts";

export function openAccountMenu(button: Element): void {
  const { fullName, email = "" } = account.value ?? {};
  const title = (
    <span class="entry signed-in">
      <Avatar name={fullName || email} />
      <span class="entry-text">
        <b>{fullName}</b>
        <small>{email.replace(NO_EMAIL_SUFFIX, "")}</small>
      </span>
    </span>
  );
  openMenu(button, t("Account menu"), [
    LANGUAGES.map(({ code, name }) => ({
      icon: code === language.value ? "check" : "",
      text: name,
      run: () => choose(code),
    })),
    [
      { icon: "person", text: t("Account settings"), run: () => navigate("/account") },
      { icon: "info", text: t("Help"), run: () => navigate("/help") },
      { icon: SIGN_OUT, text: t("Sign out"), run: () => confirmAndSignOut().catch((error) => toast(errorText(error))) },
    ],
  ], title);
}
