/** Ask the admin to confirm their balance after a withdrawal whose SMS doesn't state the fee. */
import type { JSX } from "preact";
import { money } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { UnconfirmedBalance } from "../../../lib/rpc_types.ts";
import { call } from "../../lib/api.ts";
import { formatTimestamp } from "../../lib/texts.ts";
import { ActionButton, confirmAction } from "../../ui/confirmations.tsx";
import { Section } from "../../ui/parts.tsx";

export function BalanceQuestion(
  { smsId, sender, sentAt, amount, fee, balance, currency }: UnconfirmedBalance,
): JSX.Element {
  const question = t("An SMS says that {amount} left your account. Was the fee {fee}, leaving {balance}?", {
    amount: money(amount, currency),
    fee: money(fee, currency),
    balance: money(balance, currency),
  });
  const ask = () =>
    confirmAction({
      title: t("Confirm your new balance"),
      lines: [question, t("Check your mobile money account, because an SMS can be faked.")],
      button: t("Confirm balance"),
      submit: () => call("ConfirmBalance", { smsId }),
    });
  return (
    <Section isPart title={t("Confirm your new balance")}>
      <p class="note warn">{question}</p>
      <p class="small quiet">{sender} · {formatTimestamp(sentAt)}</p>
      <p class="buttons">
        <ActionButton class="main" name={t("Confirm balance")} run={ask} />
      </p>
    </Section>
  );
}
