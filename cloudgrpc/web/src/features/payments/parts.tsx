/** Components and helpers shared by the purchase steps. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { day, lasting, money, size, time } from "../../lib/format.ts";
import { t } from "../../lib/language.ts";
import { OPERATORS } from "../../lib/mobile_money.ts";
import { address, pathTo } from "../../lib/router.ts";
import type { GetStorageTiersResponse as Offer, PaymentRecord } from "../../lib/rpc_types.ts";
import { account } from "../../lib/session.ts";
import { Link } from "../../ui/link.tsx";
import { Icon } from "../../ui/parts.tsx";
import { grouped } from "./phone.ts";

export interface OfPayment {
  payment: PaymentRecord;
}

export function more({ storageBytes, days }: { storageBytes?: string | number; days?: number }): string {
  return t(days ? "{size} for {time}" : "{size} more", { size: size(storageBytes), time: lasting(days) });
}

/** The gift option is stored in the URL so that it survives reloading and going back. */
export function isBuyingGift(): boolean {
  return address.value.query.has("gift");
}

export function pathToTiers(isGift = isBuyingGift()): string {
  return isGift ? "/buy?gift=1" : "/buy";
}

export function pathToBuy(tierId: string, quantity = 1, isGift = isBuyingGift()): string {
  const query = [quantity > 1 && `quantity=${quantity}`, isGift && "gift=1"].filter(Boolean).join("&");
  return pathTo([tierId], "/buy") + (query && `?${query}`);
}

export function isGiftToSend({ isGift, isGiftUsed, status }: PaymentRecord): boolean {
  return !!isGift && !isGiftUsed && status === "completed";
}

/** Describe what a payment buys. */
export function bought(payment: PaymentRecord): string {
  return payment.isGift ? t("Gift: {storage}", { storage: more(payment) }) : more(payment);
}

export function isVoucher({ provider }: { provider?: string }): boolean {
  return provider === "voucher";
}

export function operatorOf({ provider = "", placeName }: { provider?: string; placeName?: string }): string {
  if (placeName) return placeName;
  return isVoucher({ provider }) ? t("Voucher") : OPERATORS[provider] ?? provider;
}

export function Dot({ provider }: { provider?: string }): JSX.Element {
  return <span class={`brand-dot ${provider === "mtn_momo" ? "mtn" : "orange"}`} />;
}

export function Step({ n }: { n: number }): JSX.Element {
  return (
    <div class="stack near on-screen">
      <p class="small quiet">{t("Step {n} of 4", { n })}</p>
      <svg class="bar thin" aria-hidden="true">
        {[0, 1, 2, 3].map((at) => (
          <line
            key={at}
            class={at < n ? "" : "rest"}
            x1={`${25.5 * at}%`}
            x2={`${25.5 * at + 23.5}%`}
            y1="50%"
            y2="50%"
          />
        ))}
      </svg>
    </div>
  );
}

/** A heading that takes focus, so that screen readers announce each new state. */
export function Title({ children }: { children: string }): JSX.Element {
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => heading.current?.focus({ preventScroll: true }), [children]);
  return <h1 class="title" tabIndex={-1} ref={heading}>{children}</h1>;
}

export function WaitLine({ children }: { children: ComponentChildren }): JSX.Element {
  return (
    <p class="wait-line">
      <Icon name="clock" />
      <span>{children}</span>
    </p>
  );
}

export function DoNotPay(): JSX.Element {
  return (
    <div class="note warn" role="alert">
      <Icon name="warning" />
      <p>
        <b>{t("Don't pay again.")}</b>
      </p>
    </div>
  );
}

export function OpenNote({ text, href }: { text: string; href: string }): JSX.Element {
  return (
    <div class="note warn">
      <Icon name="clock" />
      <p>{text}</p>
      <Link class="button" href={href}>{t("View")}</Link>
    </div>
  );
}

export function OpenPayments({ offer }: { offer: Offer }): JSX.Element {
  return (
    <>
      {offer.tiers?.filter((tier) => tier.openPaymentId).map(({ openPaymentId: id, title }) => (
        <OpenNote
          key={id}
          href={`/payment/${id}`}
          text={t("Your payment for “{name}” is still pending.", { name: title ?? "" })}
        />
      ))}
    </>
  );
}

export function BackToFiles(): JSX.Element {
  return <Link class="button wide" href="/">{t("Back to my files")}</Link>;
}

/** Show a note if payments are in sandbox or demo mode. */
export function ModeNote({ mode }: { mode?: string }): JSX.Element | null {
  if (mode !== "sandbox" && mode !== "demo") return null;
  return (
    <div class="note">
      <Icon name="info" />
      <p>
        {t(
          mode === "demo"
            ? "Demo mode: you'll be charged a small test amount instead of the listed price."
            : "Sandbox mode: payments are simulated with a test amount. You won't be charged.",
        )}
      </p>
    </div>
  );
}

export function Facts({ payment }: OfPayment): JSX.Element {
  const { completedAt, createdAt = "", refundedAt, transactionRef, validFrom, validUntil } = payment;
  const at = new Date(completedAt ?? createdAt);
  return (
    <div class="receipt">
      {completedAt && <div class="band" />}
      <dl class="facts">
        {payment.receiptNumber && <Fact name={t("Receipt number")}>{payment.receiptNumber}</Fact>}
        {/* Translators: A label on a receipt, followed by the item bought. */}
        <Fact name={t("For")}>{bought(payment)}</Fact>
        {validFrom && validUntil && (
          <Fact name={t("Period")}>
            {t("from {from} to {until}", { from: day(validFrom), until: day(validUntil) })}
          </Fact>
        )}
        <Fact name={t("Amount")}>{money(payment.amountXaf, payment.currency)}</Fact>
        <Fact name={t(completedAt ? "Paid with" : "Number")}>
          {!isVoucher(payment) && !payment.placeName && <Dot provider={payment.provider} />}
          {operatorOf(payment)}
          {payment.phoneNumber && `, ${grouped(payment.phoneNumber)}`}
          {payment.placeNumber && `, ${payment.placeNumber}`}
        </Fact>
        {payment.claimedAt && payment.operatorReference && (
          <Fact name={t("Transaction ID")}>
            <span class="mono">{payment.operatorReference}</span>
          </Fact>
        )}
        <Fact name={t("Date")}>{day(at)}, {time(at)}</Fact>
        {refundedAt && (
          <Fact name={t("Refunded")}>
            {day(refundedAt)}
            <br />
            <bdi>{payment.refundReason}</bdi>
          </Fact>
        )}
        {completedAt && (
          <Fact name={t("Account")}>
            <bdi>{account.value?.fullName}</bdi>
            <br />
            {account.value?.email}
          </Fact>
        )}
        {completedAt && payment.sellerName && (
          <Fact name={t("Seller")}>
            <bdi>{payment.sellerName}</bdi>
            <br />
            <bdi>{payment.sellerAddress}</bdi>
          </Fact>
        )}
        {completedAt && payment.sellerTaxId && <Fact name={t("Tax number")}>{payment.sellerTaxId}</Fact>}
        <Fact name={t("Reference")}>
          <span class="mono groups">
            {payment.paymentId?.match(/.{8}/g)?.map((group, at) => <span key={at}>{group}</span>)}
          </span>
        </Fact>
        {transactionRef && (
          <Fact name="Campay">
            <span class="mono">{transactionRef}</span>
          </Fact>
        )}
      </dl>
    </div>
  );
}

function Fact({ name, children }: { name: string; children: ComponentChildren }): JSX.Element {
  return (
    <>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </>
  );
}
