/** Show whose identity the provider returned, and only link it if the user agrees. */
import type { JSX } from "preact";
import { t } from "../../lib/language.ts";
import { navigate } from "../../lib/router.ts";
import { submitHandler, useAsyncAction } from "../../ui/forms.ts";
import { addLink, getProviderName, type LinkOffer } from "./oidc.tsx";

export function ConfirmOidcLinkPage({ oidcToken, identity, path }: LinkOffer): JSX.Element {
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
