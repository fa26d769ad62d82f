/**
 * The gift link page, /gift#CODE. It asks before redeeming, because the customer may open their own link to test it,
 * and a shared phone may be signed in to a different account.
 */
import type { JSX } from "preact";
import { isError } from "../../lib/api.ts";
import { useFragment } from "../../lib/fragment.ts";
import { t } from "../../lib/language.ts";
import { useLoaded } from "../../lib/loading.ts";
import { navigate } from "../../lib/router.ts";
import { account } from "../../lib/session.ts";
import { Shown } from "../../ui/loading_states.tsx";
import { useAsyncAction } from "../../ui/forms.ts";
import { FieldError } from "../../ui/parts.tsx";
import { callOnce } from "./calls.ts";
import { BackToFiles, Title } from "./parts.tsx";
import { AlreadyRedeemed, VoucherEffect } from "./voucher.tsx";

export function GiftPage(): JSX.Element {
  const code = useFragment();
  return <Gift key={code} code={code} />;
}

function Gift({ code }: { code: string }): JSX.Element {
  const preview = useLoaded(() => callOnce("PaymentService/PreviewVoucher", { code }));
  const work = useAsyncAction();
  const accept = async () => {
    const { payment } = await callOnce("PaymentService/RedeemVoucher", { code });
    showRedemption(payment!.paymentId!);
  };
  // The preview includes a payment ID if this account has already accepted the gift.
  const earlierId = preview.data?.paymentId;
  if (earlierId) {
    return (
      <section>
        <Title>{t("This gift has already been used")}</Title>
        <AlreadyRedeemed paymentId={earlierId} />
        <BackToFiles />
      </section>
    );
  }

  const error = preview.error ?? work.error;
  const isUsed = isError(error, "voucher_used");
  if (isUsed || isError(error, "voucher_unknown")) {
    return (
      <section>
        <Title>{t(isUsed ? "This gift has already been used" : "This gift link isn't valid")}</Title>
        <p>{t("Contact the person who sent it to you.")}</p>
        <BackToFiles />
      </section>
    );
  }
  return (
    <Shown of={preview}>
      {(found) => (
        <section>
          <Title>{t("You've received a gift of storage")}</Title>
          <div class="stack near">
            <VoucherEffect preview={found} />
          </div>
          <p>
            {t("This gift is already paid for. The storage will be added to your account ({mail}).", {
              mail: account.value?.email ?? "…",
            })}
          </p>
          <FieldError id="gift-error" error={work.error} />
          <button type="button" class="button main wide" aria-disabled={work.isBusy} onClick={() => work.run(accept)}>
            {t("Accept gift")}
          </button>
        </section>
      )}
    </Shown>
  );
}

/** Replace the history entry so that the link and its code don't stay in the browser's history. */
function showRedemption(paymentId: string): void {
  navigate(`/payment/${paymentId}`, { replace: true });
}
