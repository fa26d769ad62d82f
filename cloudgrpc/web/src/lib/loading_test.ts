import { deepStrictEqual as equal } from "node:assert";
import { call, isConnectionError, isOnline } from "./api.ts";
import { announceChange } from "./changes.ts";
import { probe } from "./connection.ts";
import { Loader, type LoadOptions } from "./loading.ts";
import { browserTest, replaceGlobals } from "./testing/browser.ts";
import type { FakeGateway } from "./testing/fake_gateway.ts";

const realSetTimeout = setTimeout;
const realNow = Date.now;

/** A network that only responds when it's told to, and a clock that only moves when it's told to. */
class FakeNetwork {
  requests: { respond: (response: Response) => void; signal?: AbortSignal | null }[] = [];
  answersProbes = false;
  now = 0;
  tab = Object.assign(new EventTarget(), { hidden: false });
  stop = () => {};
  private timers = new Set<{ at: number; run: () => void }>();

  globals = {
    document: this.tab,
    setTimeout: (run: () => void, ms: number) => {
      const timer = { at: this.now + ms, run };
      this.timers.add(timer);
      return timer;
    },
    clearTimeout: (timer: never) => this.timers.delete(timer),
  };

  constructor(gateway: FakeGateway) {
    for (const method of ["SharingService/GetAudience", "HistoryService/PreviewRewind", "FileService/CreateFolder"]) {
      gateway.onRoute(
        `POST /api/${method}`,
        ({ signal }) => new Promise((respond) => this.requests.push({ respond, signal })),
      );
    }
    gateway.onRoute("HEAD /static/mark.svg", () => this.answersProbes ? new Response() : new Promise(() => {}));
  }

  async wait(ms: number): Promise<void> {
    const end = this.now + ms;
    while (true) {
      await new Promise((resolve) => realSetTimeout(resolve));
      const [next] = [...this.timers].sort((one, other) => one.at - other.at);
      this.now = Math.min(next?.at ?? end, end);
      if (!next || next.at > end) return;
      this.timers.delete(next);
      next.run();
    }
  }

  respond(index: number, body: unknown, status = 200): Promise<void> {
    this.requests[index].respond(Response.json(body, { status }));
    return this.wait(0);
  }

  startLoader(options: LoadOptions<unknown> = {}): Loader<unknown> {
    const loader = new Loader<unknown>(() => call("SharingService/GetAudience", {}), options);
    this.stop = loader.start();
    return loader;
  }
}

function test(name: string, run: (network: FakeNetwork) => Promise<void>): void {
  browserTest(name, async ({ gateway }) => {
    const network = new FakeNetwork(gateway);
    const restoreGlobals = replaceGlobals(network.globals);
    Date.now = () => network.now;
    try {
      await run(network);
    } finally {
      network.stop();
      await network.wait(60_000);
      restoreGlobals();
      Date.now = realNow;
    }
  });
}

test("silent read goes offline in seconds, fails, and reloads when the connection returns", async (network) => {
  const { state } = network.startLoader();
  await network.wait(4000);
  equal(isOnline.value, false);
  await network.wait(60_000);
  equal([isConnectionError(state.value.error), network.requests.length], [true, 1]);
  network.answersProbes = true;
  await probe();
  await network.wait(100);
  await network.respond(1, "back");
  equal(state.value, { data: "back" });
});

test("slow response survives while it moves, and is cut off when it stalls", async (network) => {
  network.startLoader();
  const [{ respond, signal }] = network.requests;
  const { readable, writable } = new TransformStream();
  const writer = writable.getWriter();
  respond(new Response(readable));
  for (let part = 0; part < 5; part++) {
    writer.write(new Uint8Array([32]));
    await network.wait(10_000);
  }
  equal([signal!.aborted, isOnline.value], [false, true]);
  await network.wait(10_000);
  equal(signal!.aborted, true);
});

test("long read on a busy server survives, and stays online", async (network) => {
  network.answersProbes = true;
  const preview = call("HistoryService/PreviewRewind", {});
  await network.wait(120_000);
  equal(isOnline.value, true);
  await network.respond(0, {});
  equal(await preview, {});
});

test("change is never cut off or repeated", async (network) => {
  const change = call("FileService/CreateFolder", {});
  await network.wait(3_600_000);
  await network.respond(0, {});
  equal([await change, network.requests.length], [{}, 1]);
});

test("late response replaces neither a newer one nor a local edit", async (network) => {
  const { state, reload, set } = network.startLoader();
  reload();
  await network.respond(1, "new");
  await network.respond(0, "old");
  equal(state.value, { data: "new" });
  reload();
  set("edited");
  await network.respond(2, "old");
  equal(state.value, { data: "edited" });
});

test("failed refresh keeps the data, marked as stale", async (network) => {
  const { state, reload } = network.startLoader();
  await network.respond(0, "only you");
  reload();
  equal(state.value.isStale, true);
  await network.respond(1, {}, 500);
  equal([state.value.data, state.value.isStale, !!state.value.error], ["only you", true, true]);
});

test("burst of changes reloads once, and a response from before it is stale", async (network) => {
  const { state } = network.startLoader({ reloadAfter: ["files"] });
  for (let count = 0; count < 20; count++) announceChange("files");
  await network.respond(0, "before");
  equal(state.value.isStale, true);
  await network.wait(1000);
  announceChange("admin");
  await network.wait(1000);
  equal(network.requests.length, 2);
});

test("polling waits for each response, and pauses while the tab is hidden", async (network) => {
  network.startLoader({ pollMs: 100 });
  await network.wait(1000);
  network.tab.hidden = true;
  await network.respond(0, {});
  await network.wait(60_000);
  equal(network.requests.length, 1);
  network.tab.hidden = false;
  network.tab.dispatchEvent(new Event("visibilitychange"));
  await network.wait(100);
  equal(network.requests.length, 2);
});

test("polling stops when the user declines to sign in again", async (network) => {
  network.startLoader({ pollMs: 100 });
  await network.respond(0, { error: "session_ended" }, 401);
  await network.wait(60_000);
  equal(network.requests.length, 1);
});
