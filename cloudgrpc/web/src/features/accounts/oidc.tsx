/**
 * Signing in through the server's OpenID Connect provider, and linking an account to it.
 *
 * The flow token and the page to return to never leave this browser. So a crafted link can neither sign someone in to
 * another person's account nor choose where they end up.
 */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { ApiError, call, isError } from "../../lib/api.ts";
import { errorText } from "../../lib/errors.ts";
import { t } from "../../lib/language.ts";
import { navigate } from "../../lib/router.ts";
import { distrustProviderCookie, OIDC_REAUTHENTICATE, startupData } from "../../lib/session.ts";
import { hasUnfinishedWork } from "../../lib/unload_warning.ts";
import { toast } from "../../ui/dialogs.tsx";
import { submitHandler, useAsyncAction } from "../../ui/forms.ts";
import { Icon } from "../../ui/parts.tsx";
import { clearStep, getStep, saveStep, sendCode } from "./code_step.ts";
import { currentPath } from "./sign_in_link.ts";

/** localStorage key: set if the last sign-in on this device used the provider. */
export const USES_OIDC = "uses-oidc";

/** Remember whether a successful sign-in used the provider. */
export function recordSignIn(usedProvider: boolean): void {
  localStorage.setItem(USES_OIDC, usedProvider ? "yes" : "");
  if (usedProvider) localStorage.removeItem(OIDC_REAUTHENTICATE);
}

/** The error from the last attempt to sign in through the provider. */
export const oidcError = signal<unknown>(undefined);

/** Return the provider's name, or "" if it can't be used here. It only redirects back to the server's main URL. */
export function getProviderName(): string {
  const { oidc } = startupData;
  return oidc && new URL(oidc.url).origin === location.origin ? oidc.name : "";
}

/** Go to the provider's sign-in page. With `userId`, link that account instead of signing in. */
export async function goToProvider(userId = "", path = currentPath()): Promise<void> {
  // Use a new tab if this one has work to finish. Browsers only allow that right after a click, so open it first.
  const newTab = hasUnfinishedWork() ? open() : null;
  const reauthenticate = !!localStorage.getItem(OIDC_REAUTHENTICATE);
  const { url, flowToken = "" } = await call("AuthService/BeginOidc", { userId, reauthenticate }).catch((error) => {
    newTab?.close();
    throw error;
  });
  // The provider was removed from the settings after this page was loaded.
  if (!url) {
    newTab?.close();
    return location.reload();
  }
  saveStep({ purpose: "oidc", email: "", flowToken, isLinking: !!userId, path });
  (newTab ?? globalThis).location.assign(url);
}

/** Link the signed-in account, and report the result. */
export async function addLink(oidcToken: string): Promise<void> {
  await call("AuthService/AddOidcLink", { oidcToken }).then(
    () => toast(t("You can now sign in with {provider}.", { provider: getProviderName() })),
    (error) => toast(errorText(error)),
  );
}

export function OidcButton(): JSX.Element | null {
  const work = useAsyncAction();
  const provider = getProviderName();
  if (!provider) return null;
  const begin = () => {
    oidcError.value = undefined;
    work.run(goToProvider);
  };
  const error = work.error ?? oidcError.value;
  return (
    <>
      <button type="button" class="button wide" aria-disabled={work.isBusy} onClick={begin}>
        <Icon name="person" />
        {t("Sign in with {provider}", { provider })}
      </button>
      {!!error && <p class="error" role="alert">{errorText(error)}</p>}
    </>
  );
}

/** The page that the provider redirects to. It passes on the provider's response, then opens the next step. */
export function OidcReturn(): JSX.Element {
  const [offer, setOffer] = useState<LinkOffer | undefined>(undefined);
  useEffect(() => void handleResponse(location.search.slice(1)).then(setOffer), []);
  return offer ? <LinkQuestion {...offer} /> : <p role="status">{t("Signing in…")}</p>;
}

/** An identity that the signed-in account can link, and the page to return to. */
interface LinkOffer {
  oidcToken: string;
  identity: string;
  path: string;
}

/** Show whose identity the provider returned, and only link it if the user agrees. */
function LinkQuestion({ oidcToken, identity, path }: LinkOffer): JSX.Element {
  const work = useAsyncAction();
  const provider = getProviderName();
  const leave = () => navigate(path, { replace: true });
  return (
    <form onSubmit={submitHandler(() => work.run(() => addLink(oidcToken).then(leave)))}>
      <h1>{t("Is this your {provider} account?", { provider })}</h1>
      <p>
        <b dir="auto">{identity}</b>
      </p>
      <p>{t("Anyone who can sign in to it will be able to open your files.")}</p>
      <button type="submit" class="button main wide" aria-disabled={work.isBusy}>
        {t("Link {provider}", { provider })}
      </button>
      <button type="button" class="button wide" onClick={leave}>{t("Cancel")}</button>
    </form>
  );
}

/** Open the next step, unless the user first has to agree to a link. */
async function handleResponse(query: string): Promise<LinkOffer | undefined> {
  const flow = getStep("oidc");
  const path = flow?.path ?? "/";
  if (flow) clearStep();
  try {
    const result = await call("AuthService/FinishOidc", { flowToken: flow?.flowToken ?? "", query });
    const { nextStep, oidcToken = "", email = "", fullName = "", identity = "" } = result;
    const step = { purpose: "signIn", email, path, fullName, identity } as const;
    if (nextStep === "cancelled") {
      throw new ApiError("oidc_cancelled", t("Sign-in was cancelled or denied. Try again, or ask the admin."));
    }
    if (nextStep === "reauthenticate") {
      distrustProviderCookie();
      await goToProvider("", path);
      return;
    }
    if (flow?.isLinking) return { oidcToken, identity, path };
    if (nextStep === "link" || nextStep === "confirm") await sendCode({ ...step, oidcTokenToLink: oidcToken });
    else saveStep({ ...step, oidcToken, isNew: nextStep === "enroll" });
  } catch (error) {
    if (flow?.isLinking) toast(errorText(error));
    else oidcError.value = error;
    // Otherwise an identity that was turned away would come back on every attempt.
    if (isError(error, "oidc_email_unverified") || isError(error, "not_invited")) distrustProviderCookie();
  }
  // "/signin" shows the next step even if an old session's cookie is still there.
  navigate(getStep("signIn") ? "/signin" : path, { replace: true });
}
