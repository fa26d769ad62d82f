/** The admin console's entry point and sign-in page. */
import { effect } from "@preact/signals";
import { type JSX, render } from "preact";
import { language, loadMessages, t } from "../../lib/language.ts";
import { adaptToBrowser } from "../../lib/old_browsers.ts";
import { followHistory } from "../../lib/router.ts";
import { Waiting } from "../../ui/answers.tsx";
import { submitted, useWork } from "../../ui/forms.ts";
import { call, operator } from "../lib/api.ts";
import { Field } from "../ui/fields.tsx";
import { Fault } from "../ui/questions.tsx";
import { Frame, TopBar } from "./frame.tsx";

function SignInPage(): JSX.Element {
  const work = useWork();
  const signIn = submitted(({ key }) =>
    work.run(async () => operator.value = await call("SignIn", { adminKey: key.trim() }))
  );
  return (
    <>
      <div class="band" />
      <main class="single">
        <TopBar class="spread" />
        <form method="post" onSubmit={signIn}>
          <h1>{t("Admin console")}</h1>
          <Field label={t("Admin key")} name="key" type="password" autocomplete="current-password" required autofocus />
          <Fault error={work.error} />
          <button type="submit" class="button main" aria-disabled={work.isBusy}>{t("Sign in")}</button>
          <p class="hint">
            {t(
              "When the gateway starts, it prints where to find its own admin key. You'll stay signed in for up to 12 hours.",
            )}
          </p>
        </form>
      </main>
    </>
  );
}

function Console(): JSX.Element {
  return !operator.value ? <Waiting /> : operator.value.role ? <Frame /> : <SignInPage />;
}

adaptToBrowser();
followHistory();
effect(() => {
  document.documentElement.lang = language.value;
});
call("WhoAmI", {}).catch(() => ({})).then((found) => operator.value = found);
loadMessages("console").then(() => render(<Console />, document.body));
