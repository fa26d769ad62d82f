/** Handle the OpenID Connect provider's response. */
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { ApiError, call, isError } from "../../lib/api.ts";
import { errorText } from "../../lib/errors.ts";
import { t } from "../../lib/language.ts";
import { navigate } from "../../lib/router.ts";
import { distrustProviderCookie } from "../../lib/session.ts";
import { toast } from "../../ui/dialogs.tsx";
import { lazyView } from "../../ui/lazy.tsx";
import { clearStep, getStep, saveStep, sendCode } from "./code_step.ts";
import { goToProvider, type LinkOffer, oidcError } from "./oidc.tsx";

const ConfirmLink = lazyView<typeof import("./confirm_oidc_link.tsx"), LinkOffer>("ConfirmOidcLinkPage");

/** The page that the provider redirects to. It passes on the provider's response, then opens the next step. */
export function OidcReturn(): JSX.Element {
  const [offer, setOffer] = useState<LinkOffer | undefined>(undefined);
  useEffect(() => void handleResponse(location.search.slice(1)).then(setOffer), []);
  return offer ? <ConfirmLink {...offer} /> : <p role="status">{t("Signing in…")}</p>;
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
