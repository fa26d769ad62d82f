/** The page shown for a closed account, and the button that reopens it. */
import type { JSX } from "preact";
import { call } from "../../lib/api.ts";
import { errorText } from "../../lib/errors.ts";
import { day } from "../../lib/format.ts";
import { t } from "../../lib/language.ts";
import { account, refreshAccount, refreshOffer, refreshStorage } from "../../lib/session.ts";
import { Empty } from "../../ui/loading_states.tsx";
import { Contact } from "../../ui/brand.tsx";
import { toast } from "../../ui/dialogs.tsx";
import { useAsyncAction } from "../../ui/forms.ts";
import { refresh } from "../files/index.ts";

/** Shown instead of any page that requires an open account. */
export function ClosedPage(): JSX.Element {
  const at = account.value?.closesAt ?? "";
  return (
    <Empty icon="info">
      <h1 class="title">{t("This account is closed")}</h1>
      <p>{t("Your files will be deleted on {day}. You can reopen your account until then.", { day: day(at) })}</p>
      <ReopenButton />
      <Contact />
    </Empty>
  );
}

export function ReopenButton(): JSX.Element {
  const work = useAsyncAction();
  const reopen = async () => {
    await call("AuthService/ReopenAccount", {});
    await refreshAccount();
    await Promise.all([refreshStorage(), refreshOffer(), refresh()]);
    toast(t("Your account has been reopened."));
  };
  return (
    <>
      <button type="button" class="button main" aria-disabled={work.isBusy} onClick={() => work.run(reopen)}>
        {t("Reopen account")}
      </button>
      {!!work.error && <p class="error" role="alert">{errorText(work.error)}</p>}
    </>
  );
}
