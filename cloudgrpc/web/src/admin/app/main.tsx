/** The admin console's entry point and sign-in page. */
import { effect } from "@preact/signals";
import { type JSX, render } from "preact";
import { language, loadMessages, t } from "../../lib/language.ts";
import { adaptToBrowser } from "../../lib/old_browsers.ts";
import { startRouter } from "../../lib/router.ts";
import { LoadError, Waiting } from "../../ui/loading_states.tsx";
import { submitHandler, useAsyncAction } from "../../ui/forms.ts";
import { call, currentAdmin } from "../lib/api.ts";
import { Loader } from "../../lib/loading.ts";
import { isConnectionError } from "../../lib/api.ts";
import { watchConnection } from "../../lib/connection.ts";
import { ErrorBoundary, watchUncaughtErrors } from "../../ui/error_boundary.tsx";
import { Field } from "../ui/fields.tsx";
import { ErrorMessage } from "../ui/confirmations.tsx";
import { Frame, TopBar } from "./frame.tsx";

const session = new Loader(async () => {
  currentAdmin.value = await call("WhoAmI", {}).catch((error) => isConnectionError(error) ? Promise.reject(error) : {});
});

function SignInPage(): JSX.Element {
  const work = useAsyncAction();
  const signIn = submitHandler(({ key }) =>
    work.run(async () => currentAdmin.value = await call("SignIn", { adminKey: key.trim() }))
  );
  return (
    <>
      <div class="band" />
      <main class="single">
        <TopBar class="spread" />
        <form method="post" onSubmit={signIn}>
          <h1>{t("Admin console")}</h1>
          <Field label={t("Admin key")} name="key" type="password" autocomplete="current-password" required autofocus />
          <ErrorMessage error={work.error} />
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
  const { error } = session.state.value;
  if (!currentAdmin.value) return error ? <LoadError error={error} retry={session.reload} /> : <Waiting />;
  return currentAdmin.value.role ? <Frame /> : <SignInPage />;
}

adaptToBrowser();
watchUncaughtErrors();
startRouter();
effect(() => {
  document.documentElement.lang = language.value;
});
watchConnection();
session.start();
loadMessages("console").then(() =>
  render(
    <ErrorBoundary isWholeApp>
      <Console />
    </ErrorBoundary>,
    document.body,
  )
);
