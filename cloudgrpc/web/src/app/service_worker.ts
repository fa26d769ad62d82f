/**
 * The service worker, which starts the web app without the network and receives files shared by other apps.
 *
 * It only handles the web app's own views and assets, and offline copies. API calls, downloads, public links, WebDAV
 * and the admin console bypass it.
 */
import { CACHED_SUFFIX, DOWNLOAD_PATH, PAGE_CHECK_PATH } from "../lib/urls.ts";
import { inKeptFiles, type KeptFile } from "../lib/database.ts";
import { randomId } from "../lib/random.ts";
import { isOfflineUrl, readOfflineIndex } from "../lib/offline_cache.ts";
import { readOfflineContent } from "../lib/offline_ranges.ts";

interface WorkerEvent extends MessageEvent {
  request: Request;
  waitUntil(work: Promise<unknown>): void;
  respondWith(answer: Promise<Response>): void;
}

const worker = globalThis as unknown as {
  addEventListener(kind: string, listener: (event: WorkerEvent) => void): void;
  skipWaiting(): Promise<void>;
  clients: { claim(): Promise<void> };
};

const OPTIONS = new URLSearchParams(location.search);

// The translation files for the current language. The web app passes them in the URL, and re-registers this script when
// they change.
const MESSAGES = OPTIONS.get("messages")?.match(/messages-[\w-]+\.js\?v=\w+/g) ?? [];

// The gateway adds each file's digest to its URL. As a result, this script changes with every release and the browser
// reinstalls it.
const APP = "/static/app.js";
const FILES = [
  APP,
  "/static/common.js",
  "/static/later.js",
  "/static/worker.js",
  "/static/style.css",
  "/static/later.css",
  "/static/icons.svg",
  "/static/mark.svg",
  "/static/wordmark.svg",
  ...MESSAGES.map((file) => `/static/${file}`),
];
// These are large, so each is only cached if an offline copy needs it.
const READERS = ["/static/markdown.js", "/static/word.js", "/static/sheets.js", "/static/slides.js"];
const CACHE_PREFIX = "page ";
const CACHE = CACHE_PREFIX + [...FILES, ...READERS, "/static/index.html"].map((address) => address.slice(-8)).join("");
const ROUTE_NAMES = ["", ...OPTIONS.get("places")?.split(",") ?? []];
// The views that start from the cache. Others read a secret from their URL or contain a form, which a reload would lose.
const INSTANT_ROUTES = ["", "files", "photos", "albums", "recent", "favourites", "shared", "search", "offline"];
// Cache keys for the last signed-in page. The INSTANT_PAGE copy is deleted once it's known to be stale.
const OFFLINE_PAGE = "/";
const INSTANT_PAGE = "/instant";
const SIGNED_IN = /isSignedIn&quot;: true/;
const ASSET_TIMEOUT_MS = 2000;
const NETWORK_TIMEOUT_MS = 6000; // for connections that are up but stalled, e.g. when prepaid data runs out

worker.addEventListener("install", (event) => event.waitUntil(install()));
worker.addEventListener("activate", (event) => event.waitUntil(deleteOldCaches()));
// The web app sends the names of the readers that an offline copy needs, and waits to hear whether they're stored.
worker.addEventListener("message", (event) => {
  const reply = (isReady: boolean) => event.ports[0].postMessage(isReady);
  const prepared = Promise.all([worker.clients.claim(), cacheReaders(event.data)]);
  event.waitUntil(prepared.then(() => reply(true), () => reply(false)));
});
worker.addEventListener("fetch", (event) => {
  const answer = handleRequest(event.request);
  if (answer) event.respondWith(answer);
});

async function install(): Promise<void> {
  const page = await fetch("/");
  if (!(await page.clone().text()).includes(APP)) throw new Error("the page belongs to another release");
  const cache = await caches.open(CACHE);
  await cache.addAll(FILES);
  // If this fails, the previous release stays installed, along with its readers.
  const items = await readOfflineIndex<Partial<Record<"copy" | "pending", { readers: string[] }>>>();
  await cacheReaders(items.flatMap(({ copy, pending }) => [...copy?.readers ?? [], ...pending?.readers ?? []]));
  await cache.put(OFFLINE_PAGE, page.clone());
  await updateCachedPage(page);
  await worker.skipWaiting();
}

async function cacheReaders(names: string[]): Promise<void> {
  for (const file of READERS) {
    const isNeeded = names.some((name) => file.includes(`/${name}.js`));
    if (isNeeded && !await readCache(file)) await (await caches.open(CACHE)).add(file);
  }
}

async function deleteOldCaches(): Promise<void> {
  for (const name of await caches.keys()) {
    if (name.startsWith(CACHE_PREFIX) && name !== CACHE) await caches.delete(name);
  }
}

function handleRequest(request: Request): Promise<Response> | undefined {
  const { origin, pathname, search } = new URL(request.url);
  if (origin !== location.origin) return;
  if (request.method === "POST" && pathname === "/share") return receiveSharedFiles(request);
  if (request.method !== "GET") return;
  if (isOfflineUrl(search)) return serveOfflineCopy(request, pathname + search);
  if (request.mode === "navigate") {
    return ROUTE_NAMES.includes(pathname.split("/")[1]) && !DOWNLOAD_PATH.test(pathname)
      ? servePage(request)
      : undefined;
  }
  if (pathname === PAGE_CHECK_PATH) return checkPage(search.slice(1));
  if (search.endsWith(CACHED_SUFFIX)) return fetchImage(pathname + search.slice(0, -CACHED_SUFFIX.length));
  const digest = new URLSearchParams(search).get("v") ?? "";
  const file = [...FILES, ...READERS].find((address) => address.startsWith(`${pathname}?v=${digest}`));
  if (!file) return;
  // A URL with a digest always has the same content. Without a digest, the content may have changed in a new release.
  const isCacheFirst = digest || pathname.endsWith(".svg"); // an outdated logo does no harm
  return isCacheFirst ? readCache(file).then((kept) => kept ?? fetch(request)) : fetchWithFallback(request, file);
}

async function fetchWithFallback(request: Request, file: string): Promise<Response> {
  const fresh = fetch(request);
  return await waitForGateway(fresh, ASSET_TIMEOUT_MS) ?? await readCache(file) ?? fresh;
}

/** Return the response, or undefined if the gateway is down or doesn't respond in time. */
async function waitForGateway(fresh: Promise<Response>, timeoutMs: number): Promise<Response | undefined> {
  const late = new Promise<undefined>((resolve) => setTimeout(resolve, timeoutMs));
  const answer = await Promise.race([fresh, late]).catch(() => undefined);
  return answer && answer.status < 500 ? answer : undefined;
}

async function serveOfflineCopy(request: Request, url: string): Promise<Response> {
  return await readOfflineContent(url, request.headers.get("Range")) ?? fetch(request);
}

/**
 * Return the cached page if it was current last time (stale-while-revalidate). The page then calls `checkPage`.
 *
 * Otherwise, and on every reload, fetch it from the gateway, falling back to the cache.
 */
async function servePage(request: Request): Promise<Response> {
  const isInstant = request.cache === "default" && INSTANT_ROUTES.includes(new URL(request.url).pathname.split("/")[1]);
  const cached = isInstant && await readCache(INSTANT_PAGE);
  if (cached) return cached;
  const fresh = fetch(request);
  const answer = await waitForGateway(fresh, NETWORK_TIMEOUT_MS);
  if (!answer) return await readCache(OFFLINE_PAGE) ?? fresh;
  if (answer.ok) updateCachedPage(answer.clone()).catch(() => {});
  return answer;
}

/** Respond with 205 Reset Content if the gateway's page differs from the cached one with this digest. */
async function checkPage(shownDigest: string): Promise<Response> {
  const fresh = await fetch("/", { redirect: "manual" });
  if (fresh.status >= 500) return fresh;
  return new Response(null, { status: await updateCachedPage(fresh) === shownDigest ? 204 : 205 });
}

/** Cache a page from the gateway, unless it's signed out or from another release. Returns the page's digest. */
async function updateCachedPage(fresh: Response): Promise<string> {
  const html = await fresh.text();
  // These tags contain the start-up data and the files' digests. The rest of the page depends on the request's headers.
  const tags = new TextEncoder().encode(html.match(/<(meta|script|link rel="stylesheet")[^>]*>/g)?.join());
  const digest = new BigUint64Array(await crypto.subtle.digest("SHA-256", tags))[0].toString(36);
  // Signing out deletes the cache, and opening it would bring it back.
  if (!await caches.has(CACHE)) return digest;
  const cache = await caches.open(CACHE);
  const isThisRelease = html.match(/\/static\/(?!messages-)[\w.-]+\.(js|css|svg)\?v=\w+/g)?.every((url) =>
    FILES.includes(url)
  );
  if (isThisRelease && SIGNED_IN.test(html)) {
    const marked = html.replace("</head>", `<meta name="cached-page" content="${digest}"></head>`);
    await cache.put(OFFLINE_PAGE, new Response(html, fresh));
    await cache.put(INSTANT_PAGE, new Response(marked, fresh));
  } else await cache.delete(INSTANT_PAGE);
  return digest;
}

/** Fetch an image from the browser's cache if possible, without the usual revalidation with the gateway. */
function fetchImage(address: string): Promise<Response> {
  return fetch(address, { cache: "force-cache" });
}

function readCache(address: string): Promise<Response | undefined> {
  return caches.match(address, { cacheName: CACHE, ignoreVary: true });
}

/** Store shared files for the web app. It asks before uploading them, because any site can post this form. */
async function receiveSharedFiles(request: Request): Promise<Response> {
  const form = await request.formData().catch(() => undefined);
  const files = form?.getAll("files").filter((each) => each instanceof File) ?? [];
  const kept = files.map((file): KeptFile => ({ key: randomId(), file, path: file.name, isConfirmed: false }));
  const isKept = await inKeptFiles("readwrite", (store) => kept.map((each) => store.put(each)).pop());
  return Response.redirect(new URL(isKept ? "/save" : "/save?missed", request.url), 303);
}
