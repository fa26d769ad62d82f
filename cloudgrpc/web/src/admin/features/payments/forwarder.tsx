/**
 * Connect the app that forwards SMS messages from the admin's phone, and choose which payments the server may confirm
 * from them automatically.
 */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { money } from "../../../lib/format.ts";
import { type Message, msg, t, translate } from "../../../lib/language.ts";
import type { Forwarder, SmsLayout } from "../../../lib/rpc_types.ts";
import { call } from "../../lib/api.ts";
import { useLive } from "../../lib/live_updates.ts";
import { formatTimestamp } from "../../lib/texts.ts";
import { Check, Copyable, Field } from "../../ui/fields.tsx";
import { Live, Section } from "../../ui/parts.tsx";
import { ActionButton, confirmAction } from "../../ui/confirmations.tsx";
import { AmountField, parseWholeAmount } from "./amount_field.tsx";

const APP_NAME = "Incoming SMS to URL forwarder";

const DELIVERY_MESSAGES: Record<string, Message> = {
  receipt: msg("Last payment SMS: {time}, from {sender}"),
  unknown_layout: msg("Last payment SMS in an unknown format: {time}, from {sender}"),
  unlisted_sender: msg("Last ignored SMS: {time} ({sender} isn't on your sender list)"),
  other: msg("Last non-payment message: {time}"),
};

export function SmsForwarding(): JSX.Element {
  return (
    <Section isPart title={t("SMS forwarding")}>
      <Live of={useLive(() => call("GetForwarder", {}))}>
        {({ forwarder = {} }) =>
          forwarder.hasKey ? <ForwarderStatus {...forwarder} /> : (
            <>
              <p>
                {t(
                  "Use a free Android app to forward your payment SMS messages, so customers can get their storage even at night.",
                )}
              </p>
              <p class="buttons">
                <ActionButton needs="own" name={t("Connect your phone")} run={() => editForwarder(forwarder)} />
              </p>
            </>
          )}
      </Live>
    </Section>
  );
}

function ForwarderStatus(forwarder: Forwarder): JSX.Element {
  const { senders = [], confirms, maxPayment, maxDay, maxOverpayment, currency, deliveries, isSilent, layouts } =
    forwarder;
  const caps = { payment: money(maxPayment, currency), day: money(maxDay, currency) };
  return (
    <>
      {isSilent && (
        <p class="note warn">
          {t("Customers are reporting payments, but your phone isn't forwarding the matching SMS messages.")}
        </p>
      )}
      <p>
        {confirms
          ? t("Exact matches are confirmed automatically, up to {payment} per payment and {day} per 24 hours.", caps)
          : t("You confirm each payment yourself.")}
      </p>
      {confirms && forwarder.isStorageOnly && <p>{t("Payments are also matched by the payer's number.")}</p>}
      {confirms && !!maxOverpayment && (
        <p>{t("Overpayments of up to {amount} are also confirmed.", { amount: money(maxOverpayment, currency) })}</p>
      )}
      <ul class="small quiet">
        <li>{t("Senders: {senders}", { senders: senders.join(", ") })}</li>
        {deliveries?.map(({ outcome = "", deliveredAt, sender = "" }) => (
          <li key={outcome}>{translate(DELIVERY_MESSAGES[outcome], { time: formatTimestamp(deliveredAt), sender })}</li>
        ))}
        {!deliveries && <li>{t("Your phone hasn't forwarded any messages yet.")}</li>}
      </ul>
      <p class="buttons">
        <ActionButton needs="own" name={t("Senders and limits")} run={() => editForwarder(forwarder)} />
        <ActionButton name={t("Disconnect phone")} run={askToDisconnect} />
      </p>
      {layouts && <LearnedLayouts layouts={layouts} />}
    </>
  );
}

function LearnedLayouts({ layouts }: { layouts: SmsLayout[] }): JSX.Element {
  return (
    <details>
      <summary>{t("Learned SMS formats ({n})", { n: layouts.length })}</summary>
      <ul class="transactions">
        {layouts.map((layout) => (
          <li key={`${layout.sender} ${layout.layoutId}`}>
            <div class="small">
              <p class="mono">{layout.pattern}</p>
              <p class="quiet">{layout.sender} · {formatTimestamp(layout.learnedAt)}</p>
            </div>
            <ActionButton name={t("Remove format")} run={() => askToRemoveLayout(layout)} />
          </li>
        ))}
      </ul>
    </details>
  );
}

function askToRemoveLayout({ layoutId, pattern }: SmsLayout): void {
  confirmAction({
    title: t("Remove format"),
    lines: [
      pattern,
      t("You'll need to confirm payments in this format manually until it's relearned from three customers."),
    ],
    button: t("Remove format"),
    isLoss: true,
    submit: () => call("RemoveSmsLayout", { layoutId }),
  });
}

function editForwarder(old: Forwarder): void {
  confirmAction({
    title: t(old.hasKey ? "Senders and limits" : "Connect your phone"),
    fields: <ForwarderFields {...old} />,
    button: t(old.hasKey ? "Save" : "Continue"),
    submit: async (fields) => {
      const { url } = await call("SetForwarder", {
        senders: fields.senders.split(",").filter((sender) => sender.trim()),
        confirms: !!fields.confirms,
        maxPayment: parseWholeAmount(fields.maxPayment, old.currency) || old.maxPayment,
        maxDay: parseWholeAmount(fields.maxDay, old.currency) || old.maxDay,
        maxOverpayment: parseWholeAmount(fields.maxOverpayment, old.currency),
        isStorageOnly: !!fields.isStorageOnly,
        newKey: !old.hasKey,
      });
      if (url) return () => showWebhookUrl(url);
    },
  });
}

function ForwarderFields(
  { senders = [], confirms, maxPayment, maxDay, maxOverpayment, currency, isStorageOnly }: Forwarder,
): JSX.Element {
  const [isAutomatic, setAutomatic] = useState(confirms);
  const [allowsMore, setAllowsMore] = useState(!!maxOverpayment);
  return (
    <>
      <div>
        <Field label={t("Payment SMS senders")} name="senders" defaultValue={senders.join(", ")} required />
        <p class="hint">
          {t(
            "Enter the sender names exactly as they appear on your phone, separated by commas. For example: MPESA, MobileMoney",
          )}
        </p>
      </div>
      <div onInput={(event) => setAutomatic((event.target as HTMLInputElement).checked)}>
        <Check label={t("Confirm exact matches automatically")} name="confirms" isOn={confirms} />
      </div>
      {isAutomatic && (
        <>
          <p class="note warn">
            {t(
              "An SMS can be faked. Add your statement every week to check that each confirmed payment really arrived.",
            )}
          </p>
          <AmountField
            label={t("Limit per payment")}
            name="maxPayment"
            currency={currency}
            first={maxPayment?.toString()}
          />
          <AmountField label={t("Limit per 24 hours")} name="maxDay" currency={currency} first={maxDay?.toString()} />
          <div>
            <Check
              label={t("My numbers only receive payments for storage")}
              name="isStorageOnly"
              isOn={isStorageOnly}
            />
            <p class="hint">{t("Orders can then be confirmed by the payer's number, without a transaction ID.")}</p>
          </div>
          <div onInput={(event) => setAllowsMore((event.target as HTMLInputElement).checked)}>
            <Check label={t("Also confirm small overpayments")} name="allowsMore" isOn={allowsMore} />
          </div>
          {allowsMore && (
            <AmountField
              label={t("Maximum overpayment")}
              name="maxOverpayment"
              currency={currency}
              first={maxOverpayment?.toString()}
            />
          )}
        </>
      )}
    </>
  );
}

function showWebhookUrl(url: string): void {
  confirmAction({
    title: t("Set up the app"),
    lines: [
      t(
        "Install “{app}” from F-Droid. In the app, add a rule for each sender and enter the URL below as the webhook URL. Then tap Test.",
        { app: APP_NAME },
      ),
      t("Keep this URL secret. It won't be shown again."),
      t("Confirm the first payment manually so the server can record your balance from its SMS."),
    ],
    fields: <Copyable text={url} button={t("Copy URL")} />,
    button: t("Done"),
    submit: () => Promise.resolve(),
  });
}

function askToDisconnect(): void {
  confirmAction({
    title: t("Disconnect phone"),
    lines: [
      t("The webhook URL will stop working immediately, and payments will no longer be confirmed automatically."),
    ],
    button: t("Disconnect phone"),
    isLoss: true,
    submit: () => call("DisconnectForwarder", {}),
  });
}
