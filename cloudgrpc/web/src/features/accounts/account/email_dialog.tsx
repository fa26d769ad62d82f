/**
 * The dialog for changing the account's email address. It asks for the new address, then for the codes sent to the
 * current and new addresses.
 */
import type { JSX, TargetedInputEvent } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";
import { useFresh } from "../../../lib/loading.ts";
import { account, refreshAccount } from "../../../lib/session.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { submitHandler, useAsyncAction } from "../../../ui/forms.ts";
import { FieldError } from "../../../ui/parts.tsx";
import { CodePrompt } from "../code_form.tsx";
import { getStep, sendCode, verifyEmail, withVerification } from "../code_step.ts";
import { listSyncApps, revokeKeys } from "../keys/revoke_keys.tsx";

export function EmailDialog({ close }: { close: () => void }): JSX.Element {
  const [present] = useState(account.value?.email ?? "");
  const step = getStep("changeAddress");
  const [wanted, setWanted] = useState(step?.newEmail ?? "");
  const work = useAsyncAction();
  const [isAsking, setAsking] = useState(!!step && !step.proofs?.[step.email]);
  const asked = isAsking ? step : undefined;
  const appCount = useFresh(listSyncApps).data?.length;
  const [shouldDisconnect, setShouldDisconnect] = useState(true);

  const advance = async (newEmail: string) => {
    const { proofs = {} } = getStep("changeAddress") ?? {};
    const email = [present, newEmail].find((each) => !proofs[each]);
    if (email) {
      await sendCode({ purpose: "changeAddress", email, newEmail, proofs });
      return setAsking(true);
    }
    const [verificationToken, newVerificationToken] = [proofs[present], proofs[newEmail]];
    await withVerification(call("AuthService/ChangeEmail", { newEmail, verificationToken, newVerificationToken }));
    // The address has already changed, so a failure here mustn't look like a failure of the whole change.
    const isSafe = !shouldDisconnect || await listSyncApps().then(revokeKeys).catch(() => false);
    await refreshAccount();
    const warning = isSafe ? "" : t("Your sync apps may still be connected. Check them under Devices.");
    toast(`${t("Your email address was changed to {mail}.", { mail: newEmail })} ${warning}`.trim());
    close();
  };
  const submit = submitHandler(({ email = wanted, code }) =>
    work.run(async () => {
      if (asked) await verifyEmail(asked, { otp: code });
      setWanted(normalizeEmail(email));
      await advance(normalizeEmail(email)).catch((error) => {
        setAsking(false);
        throw error;
      });
    })
  );
  const isLast = asked?.email === wanted;
  return (
    <form onSubmit={submit}>
      <header>
        <h2>{t("Change your email address")}</h2>
      </header>
      <div class="body" key={asked?.email}>
        {asked
          ? (
            <>
              <p>{t(isLast ? "Code 2 of 2: your new email address" : "Code 1 of 2: your current email address")}</p>
              <CodePrompt email={asked.email} step={asked} error={work.error} />
            </>
          )
          : <NewEmailStep present={present} wanted={wanted} error={work.error} />}
        {!!appCount && (
          <label class="check">
            <input
              type="checkbox"
              checked={shouldDisconnect}
              onChange={({ currentTarget }) => setShouldDisconnect(currentTarget.checked)}
            />
            {t("Also disconnect my sync apps ({n})", { n: appCount })}
          </label>
        )}
      </div>
      <footer>
        <button type="button" class="button" onClick={close}>{t("Cancel")}</button>
        <button type="submit" class="button main" aria-disabled={work.isBusy}>
          {t(isLast ? "Change email" : "Continue")}
        </button>
      </footer>
    </form>
  );
}

function NewEmailStep({ present, wanted, error }: { present: string; wanted: string; error: unknown }): JSX.Element {
  const check = ({ currentTarget: input }: TargetedInputEvent<HTMLInputElement>) =>
    input.setCustomValidity(normalizeEmail(input.value) === present ? t("That's already your email address.") : "");
  return (
    <>
      <p>
        {t(
          "We'll send a code to both your current and new email addresses. You'll keep your files, links and shares. Your other devices will be signed out.",
        )}
      </p>
      <div class="field">
        <label for="new-mail">{t("New email address")}</label>
        <input
          ref={focus}
          class="input"
          id="new-mail"
          name="email"
          type="email"
          autocomplete="email"
          required
          defaultValue={wanted}
          aria-invalid={!!error}
          aria-describedby="new-mail-error"
          onInput={check}
        />
        <FieldError id="new-mail-error" error={error} />
      </div>
    </>
  );
}

function focus(input: HTMLInputElement | null): void {
  input?.focus();
}

function normalizeEmail(email: string): string {
  return email.trim().toLowerCase();
}
