import { deepStrictEqual as equal, ok } from "node:assert";
import { isOnline } from "../../lib/api.ts";
import { getOfflineKey, isDeviceFull, OFFLINE_CACHE } from "../../lib/offline_cache.ts";
import { readOfflineContent } from "../../lib/offline_ranges.ts";
import { browserTest, replaceGlobals } from "../../lib/testing/browser.ts";
import { errorResponse, type FakeGateway, loseConnection, type SentRequest } from "../../lib/testing/fake_gateway.ts";
import type { FakeCache } from "../../lib/testing/fake_storage.ts";
import { CACHE_OWNER } from "../../lib/unsaved_work.ts";
import { contentUrl, offlineCopies } from "../files/index.ts";
import { countMissingBytes } from "./items.ts";
import { planItem } from "./planning.ts";
import { changeItems } from "./store.ts";
import { describeFailure, retryItem, statuses, syncItem } from "./syncing.ts";

const MB = 1 << 20;
const TARGET = { id: "class", name: "Class", kind: "folder" } as const;

/** A folder on the fake gateway. A file's ID is its name without the extension. */
class ServedFolder {
  /** The content bytes that have been sent. */
  sentBytes = 0;
  /** The connection drops once this many have been sent. */
  limitBytes = Infinity;
  private readonly files = new Map<string, { fileId: string; filename: string; version: number; fileSize: string }>();
  private changeCount = 0;

  constructor(readonly gateway: FakeGateway) {
    const folder = { folderId: TARGET.id, folderName: TARGET.name, parentFolderId: "root" };
    gateway.onRpc("FileService/ResolvePath", () => ({ folder, path: "/Class" }));
    gateway.onRpc("FileService/ListFiles", () => ({ stamp: `${this.changeCount}`, files: [...this.files.values()] }));
  }

  save(filename: string, content: string, etag = `"${++this.changeCount}"`): void {
    const [fileId] = filename.split(".");
    const version = (this.files.get(fileId)?.version ?? 0) + 1;
    this.files.set(fileId, { fileId, filename, version, fileSize: `${content.length}` });
    this.gateway.onRoute(`GET /files/${fileId}/${filename}`, (request) => this.respond(request, content, etag));
  }

  respond(request: SentRequest, content: string, etag: string): Response {
    if (this.sentBytes >= this.limitBytes) loseConnection();
    const headers = new Headers(request.headers);
    if ((headers.get("If-Match") ?? etag) !== etag) return errorResponse("condition_failed", 412);
    const [first = 0, last = content.length - 1] = headers.get("Range")?.match(/\d+/g)?.map(Number) ?? [];
    const end = Math.min(last + 1, first + this.limitBytes - this.sentBytes);
    this.sentBytes += end - first;
    const chunks = [new TextEncoder().encode(content.slice(first, end))];
    const body = new ReadableStream({
      async pull(stream) {
        if (chunks.length) return stream.enqueue(chunks.pop());
        if (end > last) return stream.close();
        await new Promise((resolve) => setTimeout(resolve)); // an error discards what hasn't been read yet
        stream.error(new TypeError("network error"));
      },
    });
    return new Response(body, { status: headers.has("Range") ? 206 : 200, headers: { ETag: etag } });
  }
}

/** Run a test on a phone that keeps a folder with one file, exam.txt. */
function keptFolderTest(name: string, run: (folder: ServedFolder) => Promise<void>): void {
  browserTest(name, async ({ gateway }) => {
    const active = {
      postMessage(_readers: string[], [port]: MessagePort[]) {
        port.postMessage(true);
        port.close();
      },
    };
    const serviceWorker = { ready: Promise.resolve({ active }) };
    const restoreGlobals = replaceGlobals({ navigator: { locks: navigator.locks, serviceWorker } });
    try {
      localStorage.setItem(CACHE_OWNER, "alice");
      const folder = new ServedFolder(gateway);
      folder.save("exam.txt", "first");
      const pending = await planItem(TARGET);
      await changeItems(() => [{ ...TARGET, userId: "alice", pending }]);
      await syncItem(TARGET.id);
      equal(listMarked(), ["class", "exam"]);
      folder.sentBytes = 0;
      await run(folder);
    } finally {
      restoreGlobals();
    }
  });
}

function listMarked(): string[] {
  return [...offlineCopies.value.ids].sort();
}

async function readCopy(id: string): Promise<string | undefined> {
  const copy = offlineCopies.value.files.get(id);
  return copy && await (await readOfflineContent(contentUrl(copy)))?.text();
}

/** Return content that shows when its ranges are joined in the wrong place. */
function makeContent(bytes: number): string {
  return "abcdefg".repeat(bytes / 7 + 1).slice(0, bytes);
}

keptFolderTest("small changes arrive while a large one waits, and the folder loses its mark", async (folder) => {
  folder.save("film.bin", makeContent(6 * MB));
  folder.save("exam.txt", "second");
  folder.save("homework.txt", "page 4");
  await syncItem(TARGET.id);
  equal([await readCopy("exam"), await readCopy("homework"), folder.sentBytes], ["second", "page 4", 12]);
  equal(listMarked(), ["exam", "homework"]);
  await retryItem(TARGET.id, { isAgreed: true });
  equal(listMarked(), ["class", "exam", "film", "homework"]);
});

keptFolderTest("video that the browser can't play is kept as its small copy, once that exists", async (folder) => {
  const player = { removeAttribute() {}, load() {}, onerror() {} };
  const createElement = () =>
    Object.defineProperty({ ...player }, "src", {
      set() {
        this.onerror();
      },
    });
  Object.assign(document, { createElement });
  const copy = makeContent(3 * MB);
  let state = "waiting";
  folder.save("film.mov", "HEVC");
  folder.gateway.onRoute("HEAD /videos/film", () => new Response(null, { headers: { "Content-Length": `${3 * MB}` } }));
  folder.gateway.onRoute(
    "GET /videos/film",
    (request) =>
      request.url.searchParams.has("state") ? Response.json({ state }) : folder.respond(request, copy, '"c"'),
  );
  await syncItem(TARGET.id);
  equal(listMarked(), ["exam"]);
  ok(describeFailure(statuses.value[TARGET.id]?.error).includes("preparing"));
  state = "ready";
  await syncItem(TARGET.id);
  equal([listMarked(), folder.sentBytes], [["class", "exam", "film"], 3 * MB]);
  const response = await readOfflineContent(offlineCopies.value.files.get("film")!.offline!.videoUrl!);
  ok(await response?.text() === copy);
});

keptFolderTest("outdated copy keeps its own date and size, and has no mark", async (folder) => {
  folder.save("film.bin", makeContent(6 * MB));
  folder.save("exam.txt", "second");
  await syncItem(TARGET.id);
  const { checkedAt } = offlineCopies.value.files.get("exam")!.offline!;
  folder.save("exam.txt", makeContent(6 * MB));
  const now = Date.now;
  Date.now = () => now() + 60_000;
  await syncItem(TARGET.id).finally(() => Date.now = now);
  equal([await readCopy("exam"), listMarked()], ["second", []]);
  equal(offlineCopies.value.files.get("exam")?.offline?.checkedAt, checkedAt);
  ok(offlineCopies.value.files.get("exam")?.offline?.isOutdated);
  equal(offlineCopies.value.lists.get("/files/Class")?.entries[0].size, "second".length);
});

keptFolderTest("daily allowance limits small files, and leaves room for a correction", async (folder) => {
  const today = Object.getOwnPropertyDescriptor(Date.prototype, "toDateString")!;
  try {
    Date.prototype.toDateString = () => "Monday";
    for (const name of "abcde") folder.save(`${name}.bin`, makeContent(2 * MB));
    await syncItem(TARGET.id);
    await syncItem(TARGET.id);
    equal(folder.sentBytes, 8 * MB);
    folder.save("exam.txt", "second");
    await syncItem(TARGET.id);
    equal([await readCopy("exam"), listMarked().includes("class")], ["second", false]);
    Date.prototype.toDateString = () => "Tuesday";
    await syncItem(TARGET.id);
    ok(listMarked().includes("class"));
  } finally {
    Object.defineProperty(Date.prototype, "toDateString", today);
  }
});

keptFolderTest("cut download shows its progress, and resumes at the same byte without asking again", async (folder) => {
  const film = makeContent(8 * MB);
  folder.save("film.bin", film);
  const percents = new Set<number | undefined>();
  const unsubscribe = statuses.subscribe((all) => percents.add(all[TARGET.id]?.percent));
  folder.limitBytes = 2.5 * MB;
  await retryItem(TARGET.id, { isAgreed: true });
  for (const limitBytes of [3 * MB, Infinity]) {
    equal([await readCopy("film"), isOnline.value], [undefined, false]);
    folder.limitBytes = limitBytes;
    await syncItem(TARGET.id);
  }
  unsubscribe();
  ok(await readCopy("film") === film);
  equal([folder.sentBytes, [...percents]], [film.length, [undefined, 0, 25, 50, 75, 100]]);
});

keptFolderTest("ranges of two versions with the same number and size are never joined", async (folder) => {
  folder.save("film.bin", "a".repeat(3 * MB));
  folder.limitBytes = 2 * MB;
  await syncItem(TARGET.id);
  folder.limitBytes = Infinity;
  const restored = "b".repeat(3 * MB);
  folder.gateway.onRoute("GET /files/film/film.bin", (request) => folder.respond(request, restored, '"restored"'));
  await syncItem(TARGET.id);
  await syncItem(TARGET.id);
  ok(await readCopy("film") === restored);
});

keptFolderTest("large copy that is stored whole still opens, and isn't downloaded again", async (folder) => {
  const film = makeContent(6 * MB);
  folder.save("film.bin", film);
  const copy = await planItem(TARGET);
  await (await caches.open(OFFLINE_CACHE)).put(getOfflineKey(copy.files[1].parts[0].url), new Response(film));
  await changeItems(() => [{ ...TARGET, userId: "alice", copy }]);
  folder.save("exam.txt", "second");
  await syncItem(TARGET.id);
  ok(await readCopy("film") === film);
  equal([folder.sentBytes, listMarked()], ["second".length, ["class", "exam", "film"]]);
});

const FAILURES = {
  "an error": () => errorResponse("data_lost", 500),
  "a broken response": () => new Response(new ReadableStream({ pull: (stream) => stream.error(new TypeError()) })),
  "a dropped connection": loseConnection,
};
for (const [name, fail] of Object.entries(FAILURES)) {
  keptFolderTest(`file that always fails with ${name} doesn't stop the others`, async (folder) => {
    folder.save("bad.txt", "x");
    folder.save("homework.txt", "page 4");
    folder.gateway.onRoute("GET /files/bad/bad.txt", fail);
    await syncItem(TARGET.id);
    if (!isOnline.value) await syncItem(TARGET.id); // as it does when the connection returns
    equal(listMarked(), ["exam", "homework"]);
    ok(statuses.value[TARGET.id]?.error);
  });
}

for (const rejected of ["/files/", ""]) {
  keptFolderTest(
    `full device that can't store ${rejected ? "a file" : "its index"} waits for Try again`,
    async (folder) => {
      const cache = await caches.open(OFFLINE_CACHE) as unknown as FakeCache;
      cache.isTooLarge = (url) => url.includes(rejected);
      folder.save("homework.txt", "page 4");
      await syncItem(TARGET.id);
      const { sentBytes } = folder;
      cache.isTooLarge = () => false;
      equal(listMarked(), ["exam"]);
      await syncItem(TARGET.id);
      equal([folder.sentBytes, isDeviceFull(statuses.value[TARGET.id]?.error)], [sentBytes, true]);
      await retryItem(TARGET.id, { isAgreed: false });
      equal(listMarked(), ["class", "exam", "homework"]);
    },
  );
}

keptFolderTest("phone keeps a PDF's original too, and the estimate uses its pages' real size", async (folder) => {
  folder.save("lesson.pdf", "%PDF");
  const headers = { "Content-Length": "300000" };
  folder.gateway.onRoute("HEAD /pages/lesson", () => new Response(null, { headers }));
  folder.gateway.onRoute("GET /pages/lesson", () => Response.json({ pageCount: 16 }));
  const { files } = await planItem(TARGET);
  equal(countMissingBytes(files.slice(1), new Set()), 16 * 300_000 + 4);
  await syncItem(TARGET.id);
  equal([await readCopy("lesson"), offlineCopies.value.files.get("lesson")?.offline?.hasPages], ["%PDF", true]);
});

keptFolderTest("PDF gets its pages once the server can list them again", async (folder) => {
  folder.save("lesson.pdf", "%PDF");
  folder.gateway.onRoute("GET /pages/lesson", () => errorResponse("decoder_unavailable", 503));
  await syncItem(TARGET.id);
  equal([await readCopy("lesson"), offlineCopies.value.files.get("lesson")?.offline?.hasPages], ["%PDF", false]);
  folder.gateway.onRoute("HEAD /pages/lesson", () => new Response());
  folder.gateway.onRoute("GET /pages/lesson", () => Response.json({ pageCount: 2 }));
  await syncItem(TARGET.id);
  equal([offlineCopies.value.files.get("lesson")?.offline?.hasPages, folder.sentBytes], [true, "%PDF".length]);
});
