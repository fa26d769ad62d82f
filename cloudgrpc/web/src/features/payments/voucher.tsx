/** Redeem a voucher. Repeating it is safe, so a lost answer needs no care. */
import type { JSX } from "preact";
import { go } from "../../lib/router.ts";
import { submitted, useWork } from "../../ui/forms.ts";
import { FieldError } from "../../ui/parts.tsx";
import { callOnce } from "./calls.ts";
import { t } from "./words.ts";

export function Voucher(): JSX.Element {
  const work = useWork();
  const redeem = async (code: string) => {
    const { payment } = await callOnce("PaymentService/RedeemVoucher", { code });
    go(`/payment/${payment!.paymentId}`);
  };
  return (
    <details>
      <summary>{t("I have a voucher")}</summary>
      <form class="stack near voucher" onSubmit={submitted(({ code }) => work.run(() => redeem(code)))}>
        <div class="field">
          <label for="voucher">{t("Code of the voucher")}</label>
          <input
            class="input mono"
            id="voucher"
            name="code"
            placeholder="XXXX-XXXX-XXXX-XXXX"
            autocomplete="off"
            autocapitalize="characters"
            spellcheck={false}
            aria-describedby="voucher-error"
            required
          />
          <FieldError id="voucher-error" error={work.error} />
        </div>
        <button type="submit" class="button" aria-disabled={work.isBusy}>{t("Redeem")}</button>
      </form>
    </details>
  );
}
