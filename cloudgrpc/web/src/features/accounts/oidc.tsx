/**
 * Signing in through the server's OpenID Connect provider, and linking an account to it.
 *
 * The flow token and the page to return to never leave this browser. So a crafted link can neither sign someone in to
 * another person's account nor choose where they end up.
 */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { call } from "../../lib/api.ts";
import { errorText } from "../../lib/errors.ts";
import { t } from "../../lib/language.ts";
import { OIDC_REAUTHENTICATE, startupData } from "../../lib/session.ts";
import { hasUnfinishedWork } from "../../lib/unload_warning.ts";
import { toast } from "../../ui/dialogs.tsx";
import { useAsyncAction } from "../../ui/forms.ts";
import { Icon } from "../../ui/parts.tsx";
import { saveStep } from "./code_step.ts";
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

/** An identity that the signed-in account can link, and the page to return to. */
export interface LinkOffer {
  oidcToken: string;
  identity: string;
  path: string;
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
