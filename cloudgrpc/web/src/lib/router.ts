/** Client-side routing: tracks the current URL and navigates without reloading the page. */
import { signal } from "@preact/signals";
import { DOWNLOAD_PATH } from "./urls.ts";

export interface Address {
  /** The route name, which is the first path segment. */
  place: string;
  /** The remaining path segments, decoded: /files/Boutique/Notes gives ["Boutique", "Notes"]. */
  parts: string[];
  query: URLSearchParams;
  /** The full path and query string, in the form that `navigate` accepts. */
  path: string;
}

/** Routes that show a single file on top of the list it was opened from. */
const FILE_ROUTES = ["preview", "edit"];

let routeNames = ["files"];
let isGoingBack = false;

export const address = signal<Address>(parse(globalThis.location ? location.pathname + location.search : "/"));

export function parse(path: string): Address {
  const [pathname, search] = path.split(/\?(.*)/);
  const [first = "files", ...parts] = pathname.split("/").filter(Boolean).map(decodeSegment);
  const place = routeNames.includes(first) ? first : "files";
  return { place, parts: place === first ? parts : [], query: new URLSearchParams(search), path };
}

function decodeSegment(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/** Build a folder's URL from its path segments. For a shared folder, use `pathTo(names, "/shared/ID")`. */
export function pathTo(names: string[], base = "/files"): string {
  const path = [base, ...names.map(encodeURIComponent)].join("/");
  return path === "/files" ? "/" : DOWNLOAD_PATH.test(path) ? `${path}/` : path;
}

/** Navigate to a path. With `replace`, no new browser history entry is added. */
export function navigate(path: string, options: { replace?: boolean } = {}): void {
  if (options.replace) history.replaceState(history.state, "", path);
  else if (path !== address.value.path) history.pushState({ stepsFromList: stepsFromList() }, "", path);
  syncAddress();
  if (!options.replace) scrollTo(0, 0);
}

/**
 * Close a file by going back in history, so that the browser's Back button doesn't reopen it. If the file was opened
 * directly, show `list` instead.
 */
export function closeFile(list: string): void {
  const steps = history.state?.stepsFromList;
  // Browsers drop the oldest entries from a long history.
  if (!steps || steps >= history.length) return navigate(list, { replace: true });
  if (!isGoingBack) history.go(-steps);
  isGoingBack = true;
}

/** Return how many steps back the last list will be from a new history entry, or 0 if there is no list. */
function stepsFromList(): number {
  if (!FILE_ROUTES.includes(address.value.place)) return 1;
  const steps = history.state?.stepsFromList;
  return steps ? steps + 1 : 0;
}

function syncAddress(): void {
  isGoingBack = false;
  address.value = parse(location.pathname + location.search);
}

/** Read the current URL and track the browser's Back and Forward buttons. `known` lists the route names. */
export function startRouter(known = routeNames): void {
  routeNames = known;
  syncAddress();
  history.scrollRestoration = "manual"; // lists restore their own scroll position once they have their height
  addEventListener("popstate", syncAddress);
}
