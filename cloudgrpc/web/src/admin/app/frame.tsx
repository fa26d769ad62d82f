/** The console's places, and what surrounds them. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { Waiting } from "../../ui/answers.tsx";
import { Dialogs, Toasts } from "../../ui/dialogs.tsx";
import { submitted } from "../../ui/forms.ts";
import { Icon } from "../../ui/parts.tsx";
import { address, go, Link } from "../../lib/router.tsx";
import { choose, language } from "../../lib/words.ts";
import { call, operator } from "../lib/api.ts";
import { EventsPage } from "../features/events/events.tsx";
import { KeysPage, ROLE_NAMES } from "../features/accounts/admin_keys.tsx";
import { cluster, fault, watchCluster } from "../lib/live.ts";
import { NodePage, NodesPage } from "../features/nodes/pages.tsx";
import { OverviewPage } from "../features/monitoring/overview.tsx";
import { Titled } from "../ui/parts.tsx";
import { PaymentsPage } from "../features/payments/page.tsx";
import { LinksPage } from "../features/links/links.tsx";
import { PeoplePage, PersonPage } from "../features/accounts/pages.tsx";
import { ActionButton } from "../ui/questions.tsx";
import { SettingsPage } from "../features/settings/settings.tsx";
import { UpkeepPage } from "../features/upkeep/upkeep.tsx";
import { dated, errorText, type Sentence, t } from "../lib/texts.ts";

type Place = [name: Sentence, icon: string, page: () => JSX.Element, detail?: (props: { id: string }) => JSX.Element];

const PLACES = new Map<string, Place>([
  ["", ["Overview", "pulse", OverviewPage]],
  ["nodes", ["Nodes", "node", NodesPage, NodePage]],
  ["people", ["People", "people", PeoplePage, PersonPage]],
  ["payments", ["Payments", "money", PaymentsPage]],
  ["events", ["Events", "clock", EventsPage]],
  ["links", ["Public links", "link", LinksPage]],
  ["upkeep", ["Upkeep", "retry", UpkeepPage]],
  ["keys", ["Keys", "key", KeysPage]],
  ["settings", ["Settings", "rename", SettingsPage]],
  ["more", ["More", "more", MorePage]],
]);
const TABS = 4; // a phone has the other places under "More"

export function Frame(): JSX.Element {
  const { path, query } = address.value;
  const [, , place = "", id] = path.split("?")[0].split("/");
  const [name, , Page, Detail] = PLACES.get(place) ?? PLACES.get("")!;
  const isUnderMore = [...PLACES.keys()].indexOf(place) >= TABS;
  const main = useRef<HTMLElement>(null);
  useEffect(() => void watchCluster(), []);
  useEffect(() => main.current?.focus({ preventScroll: true }), [place, id]);
  useEffect(() => void (document.title = `${t(name)} – ${t("Operators’ console")}`));
  const search = t("Search people");
  return (
    <div class="app">
      <a class="skip" href="#main">{t("Skip to the content")}</a>
      <TopBar class="top">
        <form
          class="find"
          role="search"
          onSubmit={submitted(({ q }) => go(`/admin/people?q=${encodeURIComponent(q.trim())}`))}
        >
          <Icon name="search" />
          <input
            key={place}
            class="input"
            type="search"
            name="q"
            aria-label={search}
            placeholder={t("Name or e-mail")}
            defaultValue={query.get("q") ?? ""}
          />
        </form>
      </TopBar>
      <nav class="places" aria-label={t("Operators’ console")}>
        <p class="rail-only rail-title">{t("Operators’ console")}</p>
        <ul>
          {[...PLACES].map(([key, [name, icon]], at) => (
            <li key={key} class={key === "more" ? "tab-only" : at < TABS ? "" : "rail-only"}>
              <Link
                href={`/admin/${key}`}
                aria-current={key === place || key === "more" && isUnderMore ? "page" : undefined}
              >
                <Icon name={icon} />
                <span>{t(name)}</span>
              </Link>
            </li>
          ))}
        </ul>
        <div class="rail-foot">
          <Session />
        </div>
      </nav>
      <main ref={main} class="page stack wide-gap" id="main" tabIndex={-1}>
        {!!fault.value && (
          <div class="note warn" role="alert">
            <Icon name="offline" />
            <p>{errorText(fault.value)} {t("Last answer: {time}", { time: dated(cluster.value.askedAt) })}</p>
          </div>
        )}
        {!cluster.value.askedAt ? <Waiting /> : id && Detail ? <Detail key={path} id={id} /> : <Page key={path} />}
      </main>
      <Toasts />
      <Dialogs />
    </div>
  );
}

export function TopBar({ class: style, children }: { class: string; children?: ComponentChildren }): JSX.Element {
  const [next, name] = language.value === "en" ? ["fr", "Français"] as const : ["en", "English"] as const;
  return (
    <header class={style}>
      <Link class="brand" href="/admin">
        <img class="alone" src="/static/mark.svg" alt="CloudGrpc" width="28" height="28" />
        <img class="word" src="/static/wordmark.svg" alt="CloudGrpc" width="134" height="28" />
      </Link>
      {children}
      <button type="button" class="button plain who" lang={next} aria-label={name} onClick={() => choose(next)}>
        {next.toUpperCase()}
      </button>
    </header>
  );
}

function Session(): JSX.Element {
  const { name, role } = operator.value!;
  return (
    <>
      <span class="quiet">{role === "own" ? t("The gateway’s own key") : `${name} ${t(ROLE_NAMES[role!])}`}</span>
      <ActionButton needs="view" name="Sign out" run={() => call("SignOut", {}).then(() => location.reload())} />
    </>
  );
}

function MorePage(): JSX.Element {
  return (
    <Titled title={t("More")}>
      <ul class="items">
        {[...PLACES].slice(TABS, -1).map(([key, [name, icon]]) => (
          <li key={key}>
            <Icon name={icon} />
            <Link href={`/admin/${key}`}>{t(name)}</Link>
          </li>
        ))}
      </ul>
      <Session />
    </Titled>
  );
}
