/** Transfers that customers say they have sent, awaiting confirmation by the admin. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { money, planLength, size } from "../../../lib/format.ts";
import { t, translate } from "../../../lib/language.ts";
import type { ImportTransactionsResponse, PaymentClaim, StatementFinding } from "../../../lib/rpc_types.ts";
import { call, currentAdmin } from "../../lib/api.ts";
import { useLive } from "../../lib/live_updates.ts";
import { formatTimestamp } from "../../lib/texts.ts";
import { Badge, Live, Section } from "../../ui/parts.tsx";
import { ErrorMessage } from "../../ui/confirmations.tsx";
import { BalanceQuestion } from "./balance_question.tsx";
import { CHECK_STATEMENT_WARNING, DecisionButtons } from "./decisions.tsx";
import { SmsForwarding } from "./forwarder.tsx";
import { IncomingTransactions, MissingMoneyAlerts } from "./incoming_transactions.tsx";
import { ConfirmMatches, Match } from "./matches.tsx";
import { PaymentNumbers } from "./payment_numbers.tsx";
import { StatementImport } from "./statement.tsx";

/** Poll infrequently: these lists are long and rarely urgent, and the admin pays for the data they use. */
const INCOMING_POLL_MS = 60_000;

export function ClaimsPage(): JSX.Element {
  const list = useLive(() => call("ListClaims", {}));
  const [search, setSearch] = useState("");
  const incoming = useLive(() => call("ListTransactions", { search }), search, INCOMING_POLL_MS);
  const [imported, setImported] = useState<ImportTransactionsResponse>();
  return (
    <Section title={t("Transfers to confirm")}>
      <MissingMoneyAlerts {...incoming.data} />
      {incoming.data?.unconfirmedBalances?.map((debit) => <BalanceQuestion key={debit.smsId} {...debit} />)}
      {currentAdmin.value?.role !== "view" && <StatementImport imported={imported} setImported={setImported} />}
      <Live of={list}>
        {({ claims = [], unclaimedOrders = [] }) =>
          claims.length || unclaimedOrders.length
            ? (
              <>
                <p class="note warn">{translate(CHECK_STATEMENT_WARNING)}</p>
                <ConfirmMatches claims={claims} />
                <ul class="claims">
                  {[...groupCompetingClaims(claims), ...unclaimedOrders].map((claim) => (
                    <Claim key={claim.payment!.paymentId} claim={claim} findings={imported?.comparison?.findings} />
                  ))}
                </ul>
              </>
            )
            : <p>{t("There are no transfers to confirm.")}</p>}
      </Live>
      <ErrorMessage error={!list.error && incoming.error} />
      <IncomingTransactions {...incoming.data} search={setSearch} />
      <PaymentNumbers />
      <SmsForwarding />
    </Section>
  );
}

/** Preserve the order of the claims, but move competing claims so that they directly follow the first one. */
function groupCompetingClaims(claims: PaymentClaim[]): PaymentClaim[] {
  const findCompetingClaims = ({ rivalPaymentIds: ids }: PaymentClaim) =>
    ids ? claims.filter(({ payment }) => ids.includes(payment!.paymentId!)) : [];
  return [...new Set(claims.flatMap((claim) => [claim, ...findCompetingClaims(claim)]))];
}

function Claim({ claim, findings }: { claim: PaymentClaim; findings?: StatementFinding[] }): JSX.Element {
  const { payment = {}, fullName, rivalPaymentIds, wasRefused, resembledId, transaction, proposals } = claim;
  return (
    <li class="stack near">
      <h2>
        <span class="mono">{payment.operatorReference ?? t("No transaction ID")}</span>
        <span class="num">{money(payment.amountXaf, payment.currency)}</span>
      </h2>
      <p class="small">
        <bdi>{fullName}</bdi> · {payment.email}
        {payment.payer && (
          <>
            <br />
            {t(payment.claimedAt ? "Customer says they paid from:" : "Number given with the order:")}{" "}
            <bdi>{payment.payer}</bdi>
          </>
        )}
      </p>
      <p class="small quiet">
        {payment.placeName} · {size(payment.storageBytes)} · {planLength(payment.days)} ·{" "}
        {formatTimestamp(payment.claimedAt ?? payment.createdAt)}{" "}
        {wasRefused && <Badge of={[t("previously rejected"), "warn"]} />}
      </p>
      {rivalPaymentIds && (
        <p class="note bad">
          {t("More than one account has claimed this transaction. Check your statement to see who paid.")}
        </p>
      )}
      {resembledId && (
        <p class="note bad">
          {t("This transaction ID is similar to {id}, which has already been used. Compare the two IDs carefully.", {
            id: resembledId,
          })}
        </p>
      )}
      <Match claim={claim} findings={findings} />
      {payment.claimedAt && (
        <p class="buttons">
          <DecisionButtons
            payment={payment}
            transaction={transaction}
            hasRivals={!!rivalPaymentIds}
            hasProposals={!!proposals}
          />
        </p>
      )}
    </li>
  );
}
