/** Offer to add a passkey if the device is the user's own and has a screen lock. */
import type { JSX } from "preact";
import { errorText } from "../../lib/errors.ts";
import { t } from "../../lib/language.ts";
import { useLoaded } from "../../lib/loading.ts";
import { STAY_SIGNED_IN } from "../../lib/offline.ts";
import { account, startupData } from "../../lib/session.ts";
import { toast } from "../../ui/dialogs.tsx";
import { useAsyncAction } from "../../ui/forms.ts";
import { Icon } from "../../ui/parts.tsx";
import { addPasskey, canUsePasskeys, passkeyChoice, setPasskeyChoice } from "./ceremonies.ts";

export function PasskeyOffer({ isAfterPayment = false }: { isAfterPayment?: boolean }): JSX.Element | null {
  const work = useAsyncAction();
  const { data: hasLock } = useLoaded(async () =>
    canUsePasskeys() && await PublicKeyCredential.isUserVerifyingPlatformAuthenticatorAvailable()
  );
  const isOpen = !passkeyChoice.value || isAfterPayment && passkeyChoice.value === "later";
  if (
    !hasLock || !isOpen || !account.value || account.value.closesAt || localStorage.getItem(STAY_SIGNED_IN) === "no"
  ) {
    return null;
  }
  const add = () =>
    work.run(() => addPasskey().then(() => toast(t("You can now sign in with your fingerprint or screen lock."))));
  return (
    <div class="note on-screen">
      <Icon name="key" />
      <p>{t("Next time, sign in with your fingerprint or screen lock instead of waiting for an email.")}</p>
      <span class="buttons">
        <button type="button" class="button" aria-disabled={work.isBusy} onClick={add}>
          {t("Add a passkey on this device")}
        </button>
        <button type="button" class="button plain" onClick={() => setPasskeyChoice(isAfterPayment ? "never" : "later")}>
          {t("Not now")}
        </button>
      </span>
      <PasskeyError error={work.error} />
    </div>
  );
}

/** Browsers don't reveal whether the user cancelled or has no passkey. */
export function PasskeyError({ error }: { error: unknown }): JSX.Element | null {
  if (!error) return null;
  return (
    <p class="error" role="alert">
      {error instanceof DOMException
        ? t("The request was cancelled, or passkeys aren't set up on this device.")
        : errorText(error)} {!startupData.hasNoCodes && t("You can always sign in with a code sent by email.")}
    </p>
  );
}
