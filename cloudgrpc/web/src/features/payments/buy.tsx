/** The first two steps of a purchase: how much at /buy, and which number at /buy/TIER. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { call, isOnline } from "../../lib/api.ts";
import { size } from "../../lib/format.ts";
import { useLoaded } from "../../lib/loading.ts";
import { randomId } from "../../lib/random.ts";
import { address, go, pathTo } from "../../lib/router.ts";
import type { GetStorageTiersResponse as Offer, StorageTier } from "../../lib/rpc_types.ts";
import { account, refreshAccount } from "../../lib/session.ts";
import { Shown } from "../../ui/answers.tsx";
import { Terms } from "../../ui/brand.tsx";
import { submitted, useWork } from "../../ui/forms.ts";
import { Link } from "../../ui/link.tsx";
import { Icon } from "../../ui/parts.tsx";
import { callOnce, POLL_MS, usePolling } from "./calls.ts";
import { forget, keep, keptOrder, type Order, type Outcome, place, recover } from "./order.ts";
import {
  BackToFiles,
  DoNotPay,
  Dot,
  ModeNote,
  more,
  OpenNote,
  operatorOf,
  Step,
  Title,
  WaitLine,
  xaf,
} from "./parts.tsx";
import { localNumber, providerOf } from "./phone.ts";
import { described, refusalText } from "./texts.ts";
import { t } from "./words.ts";

/** Stays for another try. */
export const typed = signal("");

export function BuyPage(): JSX.Element {
  // Only the account tells whether this browser keeps an order of it.
  const known = useLoaded(async () => account.value ?? await refreshAccount(), isOnline.value);
  return account.value ? <Purchase /> : <Shown of={known}>{() => null}</Shown>;
}

function Purchase(): JSX.Element {
  const [order, setOrder] = useState(keptOrder);
  const earlier = useRef(order);
  const [unpaid, setUnpaid] = useState<Outcome & { path: string }>();
  const offer = useLoaded(() => call("PaymentService/GetStorageTiers", {}), unpaid);
  usePolling(offer.reload, offer.error ? POLL_MS : 0, unpaid);
  const { path, parts } = address.value;
  if (order) {
    const ended = (outcome: Outcome) => {
      if (outcome.payment) showPayment(outcome.payment.paymentId!);
      else {
        setUnpaid({ ...outcome, path: address.value.path });
        setOrder(undefined);
      }
      forget(order.request.requestId);
    };
    return <Sending order={order} isNew={order !== earlier.current} ended={ended} />;
  }
  const tier = offer.data?.tiers?.find(({ tierId }) => tierId === parts[0]);
  return (
    <>
      {unpaid?.path === path && (
        <div class="note bad" role="alert">
          <Icon name="warning" />
          <p>{refusalText(unpaid.refusal)}</p>
        </div>
      )}
      <Shown of={offer}>
        {(data) =>
          !data.mode || !data.tiers
            ? <NotSold />
            : tier
            ? <WhichNumber offer={data} tier={tier} ordered={setOrder} />
            : <HowMuch offer={data} />}
      </Shown>
    </>
  );
}

/** The form leaves the browser's history, so that "back" does not offer to pay again. */
function showPayment(paymentId: string): void {
  go(`/payment/${paymentId}`, { replace: true });
}

function NotSold(): JSX.Element {
  return (
    <section>
      <Title>{t("Storage is not sold here")}</Title>
      <p>{t("Ask the operator of this drive for more storage.")}</p>
      <BackToFiles />
    </section>
  );
}

function HowMuch({ offer }: { offer: Offer }): JSX.Element {
  const { tiers = [], quotaBytes = 0, usedBytes = 0 } = offer;
  const neededBytes = Number(address.value.query.get("need")) || 0;
  const rising = [...tiers].sort((a, b) => Number(a.storageBytes) - Number(b.storageBytes));
  const enough = rising.find(({ storageBytes }) => Number(storageBytes) >= neededBytes) ?? rising.at(-1);
  const free = size(Math.max(0, Number(quotaBytes) - Number(usedBytes)));
  return (
    <>
      <Step n={1} />
      <form onSubmit={submitted(({ tier }) => go(pathTo([tier], "/buy")))}>
        <div>
          <Title>{t("How much more?")}</Title>
          <p class="quiet">{t("You have {quota}, {size} of it free.", { quota: size(quotaBytes), size: free })}</p>
          {neededBytes > 0 && <p>{t("Your uploads need {size} more.", { size: size(neededBytes) })}</p>}
        </div>
        <OpenPayments offer={offer} />
        <fieldset class="choices">
          <legend class="sr">{t("How much more?")}</legend>
          {tiers.map((tier) => (
            <label class="choice" key={tier.tierId}>
              <input type="radio" name="tier" value={tier.tierId} defaultChecked={tier === enough} required />
              <b>+ {size(tier.storageBytes)}</b>
              <b class="num">{xaf(tier.priceXaf)}</b>
              <span class="hint">{described(tier)}</span>
            </label>
          ))}
        </fieldset>
        <button type="submit" class="button main wide">{t("Continue")}</button>
        <p class="hint">{t("You pay once. There is no subscription.")}</p>
      </form>
    </>
  );
}

function OpenPayments({ offer }: { offer: Offer }): JSX.Element {
  return (
    <>
      {offer.tiers?.filter((tier) => tier.openPaymentId).map(({ openPaymentId: id, storageBytes }) => (
        <OpenNote
          key={id}
          href={`/payment/${id}`}
          text={t("Your payment for {size} is still open.", { size: size(storageBytes) })}
        />
      ))}
    </>
  );
}

function WhichNumber(
  { offer, tier, ordered }: { offer: Offer; tier: StorageTier; ordered: (order: Order) => void },
): JSX.Element | null {
  const { tierId, amountXaf, openPaymentId } = tier;
  const work = useWork();
  const field = useRef<HTMLInputElement>(null);
  const [isTried, setTried] = useState(false);
  useEffect(() => openPaymentId ? showPayment(openPaymentId) : field.current?.focus(), [openPaymentId]);
  if (openPaymentId) return null;
  const phoneNumber = localNumber(typed.value);
  const provider = providerOf(phoneNumber, offer);
  const isWrong = !provider && (isTried || !!phoneNumber);
  const pay = async () => {
    setTried(true);
    if (!provider) return field.current?.focus();
    // Another device may have begun this purchase. And without a line it stays certain that nothing was sent.
    const { tiers } = await callOnce("PaymentService/GetStorageTiers", {});
    if (!field.current) return; // the person has left
    const begun = tiers?.find((each) => each.tierId === tierId)?.openPaymentId;
    if (begun) showPayment(begun);
    else ordered(keep({ tierId, provider, phoneNumber, requestId: randomId(), expectedAmountXaf: amountXaf }));
  };
  return (
    <>
      <Step n={2} />
      <form onSubmit={submitted(() => work.run(pay))}>
        <h1 class="title">{t("Which number pays?")}</h1>
        <OpenPayments offer={offer} />
        <div class="field">
          <label for="tel">{t("MTN MoMo or Orange Money")}</label>
          <input
            ref={field}
            class="input tel"
            id="tel"
            name="tel"
            type="tel"
            autocomplete="tel-national"
            value={typed.value}
            aria-invalid={isWrong}
            aria-describedby="operator"
            onInput={(event) => {
              typed.value = event.currentTarget.value;
              setTried(false);
            }}
          />
          <p id="operator" class={isWrong ? "error" : "hint"} role="status">
            {provider && <Dot provider={provider} />}
            {provider
              ? t("This is an {operator} number.", { operator: operatorOf({ provider }) })
              : t(isWrong ? "That is no MTN or Orange number in Cameroon." : "Nine digits that begin with 6.")}
          </p>
        </div>
        <dl class="facts total">
          <dt>
            {more(tier)} · <Link href="/buy">{t("Change")}</Link>
          </dt>
          <dd class="num">
            <b>{xaf(tier.priceXaf)}</b>
          </dd>
        </dl>
        <ModeNote mode={offer.mode} />
        <button type="submit" class="button main wide" aria-disabled={work.isBusy}>
          {t("Pay {amount}", { amount: xaf(amountXaf) })}
        </button>
        {!!work.error && <p class="error" role="alert">{refusalText(work.error)}</p>}
        <p class="hint">
          {t("Nothing is charged until you confirm on that phone.")} <Terms />
        </p>
      </form>
    </>
  );
}

/** In the place of both steps until the outcome of an order is known. */
function Sending(
  { order, isNew, ended }: { order: Order; isNew: boolean; ended: (outcome: Outcome) => void },
): JSX.Element {
  const [isUnanswered, setUnanswered] = useState(false);
  const shown = useRef<HTMLElement>(null);
  const attempt = (way: typeof place) =>
    way(order).then((outcome) => shown.current && ended(outcome), () => setUnanswered(true));
  useEffect(() => void attempt(isNew ? place : recover), []);
  usePolling(() => attempt(recover), isUnanswered ? POLL_MS : 0);
  return (
    <section ref={shown}>
      {isUnanswered || !isNew
        ? (
          <>
            <DoNotPay />
            <Title>{t("We do not know yet whether the payment started")}</Title>
            <p>{t("The server has not answered. This page keeps asking, and you are not charged twice.")}</p>
            <p>
              {t("If your phone asks for {amount}, you can confirm. The storage is added then.", {
                amount: xaf(order.request.expectedAmountXaf),
              })}
            </p>
            <BackToFiles />
          </>
        )
        : (
          <>
            <Step n={3} />
            <Title>{t("Contacting {operator}", { operator: operatorOf(order.request) })}</Title>
            <WaitLine>{t("Keep your phone at hand.")}</WaitLine>
          </>
        )}
    </section>
  );
}
