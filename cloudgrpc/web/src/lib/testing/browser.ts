/** Run a test with a fake gateway and empty browser storage. Modules keep their state between the tests of a file. */
import { deepStrictEqual } from "node:assert";
import { isOnline } from "../connection.ts";
import { FakeGateway, ORIGIN } from "./fake_gateway.ts";
import { FakeCacheStorage, FakeIndexedDb, FakeWebStorage } from "./fake_storage.ts";

export interface Browser {
  gateway: FakeGateway;
  indexedDb: FakeIndexedDb;
}

// Shared by all tests, because database.ts keeps its connections open.
const indexedDb = new FakeIndexedDb();

export function browserTest(name: string, run: (browser: Browser) => void | Promise<void>): void {
  Deno.test(name, async () => {
    const gateway = new FakeGateway();
    gateway.onRoute("POST /clear-cache", () => new Response());
    indexedDb.reset();
    isOnline.value = true;
    const timers: ReturnType<typeof setTimeout>[] = [];
    const startTimer = setTimeout;
    const restoreGlobals = replaceGlobals({
      fetch: gateway.fetch,
      indexedDB: indexedDb,
      caches: new FakeCacheStorage(),
      localStorage: new FakeWebStorage(),
      sessionStorage: new FakeWebStorage(),
      location: Object.assign(new URL(ORIGIN), { assign() {} }),
      document: Object.assign(new EventTarget(), { cookie: "", hidden: false }),
      setTimeout: (callback: () => void, delayMs?: number) => {
        const timer = startTimer(callback, delayMs);
        timers.push(timer);
        return timer;
      },
    });
    try {
      await run({ gateway, indexedDb });
    } finally {
      for (const timer of timers) clearTimeout(timer);
      restoreGlobals();
    }
    deepStrictEqual(gateway.unexpected, []);
  });
}

/** Return a function that puts the originals back. */
export function replaceGlobals(values: Record<string, unknown>): () => void {
  const originals = Object.keys(values).map((name) => ({
    name,
    descriptor: Object.getOwnPropertyDescriptor(globalThis, name),
  }));
  for (const [name, value] of Object.entries(values)) {
    Object.defineProperty(globalThis, name, { value, configurable: true, writable: true });
  }
  return () => {
    for (const { name, descriptor } of originals) {
      if (descriptor) Object.defineProperty(globalThis, name, descriptor);
      else Reflect.deleteProperty(globalThis, name);
    }
  };
}

/** Let the work that the web app started in the background finish. The fakes need no real time. */
export function settle(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve));
}
