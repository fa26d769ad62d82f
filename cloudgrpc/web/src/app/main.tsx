/** The start of the page. docs/CONTRIBUTING.md says where its parts are. */
import { effect, untracked } from "@preact/signals";
import { type JSX, render } from "preact";
import { showLogoInTab, siteName } from "../ui/brand.tsx";
import { askForSignInBy, isOnline, watchConnection } from "../lib/api.ts";
import { refresh, watchListing } from "../features/files/browse/listing.ts";
import { FolderPage } from "../features/files/browse/folder.tsx";
import { Frame, hasPlaces, PLACE_NAMES } from "./frame.tsx";
import { Lazy } from "../ui/lazy.tsx";
import { withoutMarks } from "../lib/marks.ts";
import { PreviewPage } from "../features/files/preview/preview.tsx";
import { address, followHistory, type Place } from "../lib/router.tsx";
import { SearchPage } from "../features/files/browse/search.tsx";
import { account, isSignedIn, refreshAccount, refreshSelling, refreshStorage } from "../lib/session.ts";
import { signInByDialog, SignInPage } from "../features/accounts/signin.tsx";
import { language, t } from "../lib/words.ts";

const LOOK_AGAIN_MS = 5000;
const PAGES: Record<Place, () => JSX.Element> = {
  files: FolderPage,
  shared: () => address.value.parts.length ? <FolderPage /> : <Lazy page="SharedPage" />,
  preview: PreviewPage,
  search: SearchPage,
  trash: () => <Lazy page="TrashPage" />,
  storage: () => <Lazy page="StoragePage" />,
  buy: () => <Lazy page="BuyPage" />,
  payment: () => <Lazy page="PaymentPage" />,
  account: () => <Lazy page="AccountPage" />,
};

function App(): JSX.Element {
  if (!isSignedIn.value) return <SignInPage />;
  const Page = PAGES[address.value.place];
  return (
    <Frame>
      <Page />
    </Frame>
  );
}

/** Read again who is signed in: another tab may have changed that. */
async function look(): Promise<void> {
  const before = account.value?.userId;
  await refreshAccount();
  if (before && before !== account.value?.userId) location.reload();
  if (!account.value?.closesAt) await Promise.all([refreshStorage(), refreshSelling()]);
}

function lookUntilKnown(): void {
  look().catch(() => isSignedIn.value && setTimeout(lookUntilKnown, LOOK_AGAIN_MS));
}

askForSignInBy(signInByDialog);
showLogoInTab();
followHistory();
watchConnection();
watchListing();
effect(() => {
  document.documentElement.lang = language.value;
});
effect(() => {
  document.body.className = isSignedIn.value && hasPlaces(address.value.place) ? "app" : "";
});
effect(() => {
  if (isSignedIn.value) untracked(lookUntilKnown);
});
effect(() => {
  const { place, parts } = address.value;
  const name = place === "files" && parts.at(-1) || t(isSignedIn.value ? PLACE_NAMES[place] : "Sign in");
  document.title = `${withoutMarks(name)} – ${siteName}`;
});
effect(() => {
  if (isOnline.value && account.peek()) untracked(refresh);
});
document.addEventListener("visibilitychange", () => {
  if (!document.hidden && isSignedIn.value) look().catch(() => {});
});
render(<App />, document.body);
