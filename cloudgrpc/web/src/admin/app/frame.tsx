/** The admin console's navigation and page layout. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { msg, t, translate } from "../../lib/language.ts";
import { address, navigate } from "../../lib/router.ts";
import { Waiting } from "../../ui/loading_states.tsx";
import { Dialogs, Toasts } from "../../ui/dialogs.tsx";
import { submitHandler } from "../../ui/forms.ts";
import { LanguageSwitch } from "../../ui/language_switch.tsx";
import { Link } from "../../ui/link.tsx";
import { Icon } from "../../ui/parts.tsx";
import { call, currentAdmin } from "../lib/api.ts";
import { cluster, clusterError, watchCluster } from "../lib/live_updates.ts";
import { errorText, formatTimestamp } from "../lib/texts.ts";
import { ErrorBoundary, UncaughtErrorNote } from "../../ui/error_boundary.tsx";
import { Section } from "../ui/parts.tsx";
import { ActionButton } from "../ui/confirmations.tsx";
import { roleName } from "../features/accounts/index.ts";
import { type Route, ROUTES } from "./routes.ts";

const MORE_ROUTE: Route = { title: msg("More"), icon: "more", view: MorePage };
const TAB_COUNT = 4; // on phones, the remaining pages are listed under "More"

/** Return the pages available on this server. Sales pages only appear once the status confirms that it has sales. */
function availableRoutes(): Map<string, Route> {
  const hasSales = !!cluster.value.askedAt && !cluster.value.hasNoSales;
  return new Map(Object.entries({ ...ROUTES, more: MORE_ROUTE }).filter(([, { isOfSales }]) => hasSales || !isOfSales));
}

export function Frame(): JSX.Element {
  const places = availableRoutes();
  const { path, query } = address.value;
  const [, , place = "", id] = path.split("?")[0].split("/");
  const { title, view: Page, detail: Detail } = places.get(place) ?? places.get("")!;
  const isUnderMore = [...places.keys()].indexOf(place) >= TAB_COUNT;
  const main = useRef<HTMLElement>(null);
  useEffect(watchCluster, []);
  useEffect(() => main.current?.focus({ preventScroll: true }), [place, id]);
  useEffect(() => void (document.title = `${translate(title)} – ${t("Admin console")}`));
  const search = t("Search people");
  return (
    <div class="app">
      <a class="skip" href="#main">{t("Skip to content")}</a>
      <TopBar class="top">
        <form
          class="find"
          role="search"
          onSubmit={submitHandler(({ q }) => navigate(`/admin/people?q=${encodeURIComponent(q.trim())}`))}
        >
          <Icon name="search" />
          <input
            key={place}
            class="input"
            type="search"
            name="q"
            aria-label={search}
            placeholder={t("Name or email")}
            defaultValue={query.get("q") ?? ""}
          />
        </form>
      </TopBar>
      <nav class="places" aria-label={t("Admin console")}>
        <p class="rail-only rail-title">{t("Admin console")}</p>
        <ul>
          {[...places].map(([key, { title, icon }], at) => (
            <li key={key} class={key === "more" ? "tab-only" : at < TAB_COUNT ? "" : "rail-only"}>
              <Link
                href={`/admin/${key}`}
                aria-current={key === place || key === "more" && isUnderMore ? "page" : undefined}
              >
                <Icon name={icon} />
                <span>{translate(title)}</span>
              </Link>
            </li>
          ))}
        </ul>
        <div class="rail-foot">
          <Session />
        </div>
      </nav>
      <main ref={main} class="page stack wide-gap" id="main" tabIndex={-1}>
        <UncaughtErrorNote />
        {!!clusterError.value && (
          <div class="note warn" role="alert">
            <Icon name="offline" />
            <p>
              {errorText(clusterError.value)}{" "}
              {t("Last server response: {time}", { time: formatTimestamp(cluster.value.askedAt) })}
            </p>
          </div>
        )}
        <ErrorBoundary resetKey={path}>
          {!cluster.value.askedAt ? <Waiting /> : id && Detail ? <Detail key={path} id={id} /> : <Page key={path} />}
        </ErrorBoundary>
      </main>
      <Toasts />
      <Dialogs />
    </div>
  );
}

export function TopBar({ class: style, children }: { class: string; children?: ComponentChildren }): JSX.Element {
  return (
    <header class={style}>
      <Link class="brand" href="/admin">
        <img class="alone" src="/static/mark.svg" alt="CloudGrpc" width="28" height="28" />
        <img class="word" src="/static/wordmark.svg" alt="CloudGrpc" width="134" height="28" />
      </Link>
      {children}
      <LanguageSwitch />
    </header>
  );
}

function Session(): JSX.Element {
  const { name, role } = currentAdmin.value!;
  return (
    <>
      <span class="quiet">{role === "own" ? t("Gateway's own key") : `${name} ${roleName(role!)}`}</span>
      <ActionButton needs="view" name={t("Sign out")} run={() => call("SignOut", {}).then(() => location.reload())} />
    </>
  );
}

function MorePage(): JSX.Element {
  return (
    <Section title={translate(MORE_ROUTE.title)}>
      <ul class="items">
        {[...availableRoutes()].slice(TAB_COUNT, -1).map(([key, { title, icon }]) => (
          <li key={key}>
            <Icon name={icon} />
            <Link href={`/admin/${key}`}>{translate(title)}</Link>
          </li>
        ))}
      </ul>
      <Session />
    </Section>
  );
}
