/** What surrounds every page: top bar, places, storage, notes, toasts and dialogs. */
import type { ComponentChildren, JSX, TargetedKeyboardEvent } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { BrandMarks, isBranded, siteName } from "../ui/brand.tsx";
import { Empty } from "../ui/answers.tsx";
import { call, isOnline, isReadOnly } from "../lib/api.ts";
import { Dialogs, toast, Toasts } from "../ui/dialogs.tsx";
import { confirmedAt, refresh } from "../features/files/browse/listing.ts";
import { day, size, time } from "../lib/format.ts";
import { submitted, useWork } from "../ui/forms.ts";
import { Icon } from "../ui/parts.tsx";
import { FullNote } from "../features/accounts/full_note.tsx";
import { address, go, Link, type Place } from "../lib/router.tsx";
import { account, isSelling, refreshAccount, refreshSelling, refreshStorage, storage } from "../lib/session.ts";
import { openAddMenu } from "../features/transfers/choosing/add.tsx";
import { CutOffNote } from "../features/transfers/resuming/cut_off_note.tsx";
import { Queue } from "../features/transfers/queue_view.tsx";
import { choose, errorText, language, type Sentence, t } from "../lib/words.ts";

export function Frame({ children }: { children: ComponentChildren }): JSX.Element {
  const { place } = address.value;
  const closesAt = account.value?.closesAt;
  const content = closesAt && place !== "account" ? <Closed at={closesAt} /> : children;
  const lastPlace = useRef(place);
  useLayoutEffect(() => {
    if (place === lastPlace.current) return;
    lastPlace.current = place;
    return focusHeading();
  }, [place]);
  return (
    <>
      {place === "preview" ? children : !hasPlaces(place) ? <Purchase>{content}</Purchase> : (
        <>
          <a class="skip" href="#main">{t("Skip to the content")}</a>
          <TopBar />
          <Places />
          <main class="page" id="main" tabIndex={-1}>
            <Notes />
            {content}
          </main>
        </>
      )}
      <Queue />
      <Toasts />
      <Dialogs />
    </>
  );
}

export function Brand(): JSX.Element {
  return (
    <Link class={isBranded ? "brand own" : "brand"} href="/" aria-label={siteName}>
      <BrandMarks />
    </Link>
  );
}

export function LanguageSwitch(): JSX.Element {
  const [next, name] = language.value === "en" ? ["fr", "Français"] as const : ["en", "English"] as const;
  return (
    <button type="button" class="button plain who" lang={next} aria-label={name} onClick={() => choose(next)}>
      {next.toUpperCase()}
    </button>
  );
}

/** Begin a new page at its heading once that has loaded, also for a screen reader. Return how to stop waiting. */
function focusHeading(): () => void {
  const before = document.activeElement;
  const look = () => {
    const heading = document.querySelector<HTMLElement>("h1");
    if (!heading) return;
    observer.disconnect();
    if (document.activeElement !== before || before?.closest("main, dialog")) return;
    heading.tabIndex = -1;
    heading.focus({ preventScroll: true });
  };
  const observer = new MutationObserver(look);
  observer.observe(document.body, { childList: true, subtree: true });
  look();
  return () => observer.disconnect();
}

/** A preview and a purchase have the screen to themselves. */
export function hasPlaces(place: Place): boolean {
  return place !== "preview" && place !== "buy" && place !== "payment";
}

function Purchase({ children }: { children: ComponentChildren }): JSX.Element {
  return (
    <>
      <header class="top">
        <Brand />
        <LanguageSwitch />
        <Link class="button plain" href="/storage">
          {t("Close")}
          <Icon name="close" />
        </Link>
      </header>
      <main class="single purchase">{children}</main>
    </>
  );
}

function TopBar(): JSX.Element {
  const words = address.value.place === "search" ? address.value.query.get("q") ?? "" : "";
  const search = submitted(({ q }) => q.trim() && go(`/search?q=${encodeURIComponent(q.trim())}`));
  return (
    <header class="top">
      <Brand />
      <form class="find" role="search" onSubmit={search}>
        <Icon name="search" />
        <input
          key={words}
          class="input"
          type="search"
          name="q"
          aria-label={t("Search all files")}
          placeholder={t("Search")}
          defaultValue={words}
        />
      </form>
      <LanguageSwitch />
    </header>
  );
}

export const PLACE_NAMES: Record<Place, Sentence> = {
  files: "Files",
  shared: "Shared",
  trash: "Trash",
  storage: "Storage",
  buy: "Buy storage",
  payment: "Payment",
  account: "Account",
  search: "Results",
  preview: "Details",
};
const PLACES: [place: Place, href: string, icon: string][] = [
  ["files", "/", "folder"],
  ["shared", "/shared", "people"],
  ["trash", "/trash", "trash"],
  ["storage", "/storage", "storage"],
  ["account", "/account", "person"],
];

function Places(): JSX.Element {
  return (
    <nav class="places" aria-label={t("Places")}>
      <ul>
        <li class="add">
          <AddButton />
        </li>
        {PLACES.map(([place, href, icon]) => (
          <li key={place} class={place === "trash" ? "rail-only" : ""}>
            <Link href={href} aria-current={place === address.value.place ? "page" : undefined}>
              <Icon name={icon} />
              <span>{t(PLACE_NAMES[place])}</span>
            </Link>
          </li>
        ))}
      </ul>
      <Used />
    </nav>
  );
}

/** Looks like the other places, so it is a link that acts as a button. */
function AddButton(): JSX.Element {
  const pressed = (event: TargetedKeyboardEvent<HTMLAnchorElement>) => {
    if (event.key !== " ") return;
    event.preventDefault();
    openAddMenu(event.currentTarget);
  };
  return (
    <a
      href="#add"
      role="button"
      aria-haspopup="menu"
      onKeyDown={pressed}
      onClick={(event) => {
        event.preventDefault();
        openAddMenu(event.currentTarget);
      }}
    >
      <Icon name="plus" />
      <span>{t("Add")}</span>
    </a>
  );
}

function Used(): JSX.Element | null {
  if (!storage.value) return null;
  const { usedBytes, quotaBytes } = storage.value;
  const percent = Math.min(100, Math.round(100 * usedBytes / Math.max(quotaBytes, 1)));
  return (
    <div class="rail-foot">
      <svg class="bar thin" role="progressbar" aria-label={t("Storage used")} aria-valuenow={percent}>
        <line class="rest" x2="100%" y1="50%" y2="50%" />
        <line x2={`${percent}%`} y1="50%" y2="50%" />
      </svg>
      <span>{t("{used} of {quota} used", { used: size(usedBytes), quota: size(quotaBytes) })}</span>
      {isSelling.value && (
        <span>
          <Link href="/buy">{t("Buy storage")}</Link>
        </span>
      )}
    </div>
  );
}

function Notes(): JSX.Element {
  const at = address.value.place !== "search" && confirmedAt();
  return (
    <div role="status">
      {!isOnline.value && (
        <Note icon="offline">
          {at
            ? t("No connection. You see this folder as it was at {time}.", { time: time(at) })
            : t("No connection. What you see may have changed.")}
        </Note>
      )}
      {isReadOnly.value && <Note icon="info">{t("The server is read-only for now. You can look and download.")}</Note>}
      <CutOffNote />
      <FullNote />
    </div>
  );
}

function Note({ icon, children }: { icon: string; children: ComponentChildren }): JSX.Element {
  return (
    <div class="note warn">
      <Icon name={icon} />
      <p>{children}</p>
    </div>
  );
}

/** In the place of every page that needs an open account. */
function Closed({ at }: { at: string }): JSX.Element {
  return (
    <Empty icon="info">
      <h1 class="title">{t("This account is closed")}</h1>
      <p>{t("Its files will be deleted on {day}. Until then you can open it again.", { day: day(at) })}</p>
      <ReopenButton />
    </Empty>
  );
}

export function ReopenButton(): JSX.Element {
  const work = useWork();
  const reopen = async () => {
    await call("AuthService/ReopenAccount", {});
    await refreshAccount();
    await Promise.all([refreshStorage(), refreshSelling(), refresh()]);
    toast(t("Your account is open again."));
  };
  return (
    <>
      <button type="button" class="button main" aria-disabled={work.isBusy} onClick={() => work.run(reopen)}>
        {t("Open it again")}
      </button>
      {!!work.error && <p class="error" role="alert">{errorText(work.error)}</p>}
    </>
  );
}
