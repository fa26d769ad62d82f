import { assertEquals } from "../../lib/testing.ts";
import { FILE_COST, summarize, worthSeeing } from "./summary.ts";
import type { State } from "./upload.ts";

const upload = (state: State, size: number, kept = 0, sent = kept) => ({
  state,
  kept,
  sent,
  file: { size } as File,
});

Deno.test("bytes that are kept and bytes on their way are told apart", () => {
  const half = summarize([upload("running", 1e9, 5e8, 7.5e8)]);
  assertEquals([half.kept.toFixed(2), half.sent.toFixed(2), half.active], ["0.50", "0.75", 1]);
  assertEquals(half.left, 2.5e8 + FILE_COST);
});

Deno.test("a thousand empty files have progress", () => {
  const files = Array.from({ length: 1000 }, (_, n) => upload(n < 250 ? "done" : "waiting", 0));
  const { kept, done, all, active } = summarize(files);
  assertEquals([kept, done, all, active], [0.25, 250, 1000, 750]);
});

Deno.test("what waits for storage is summed up", () => {
  const { full, fullBytes, active } = summarize([upload("full", 100, 40), upload("full", 50), upload("failed", 9)]);
  assertEquals([full, fullBytes, active], [2, 110, 0]);
});

Deno.test("nothing to do is no division by zero", () => {
  assertEquals(summarize([]).kept, 0);
});

Deno.test("uploads that move or need somebody come first, the newest finished one before older ones", () => {
  const states: State[] = ["done", "waiting", "done", "failed", "running", "paused"];
  const seen = worthSeeing(states.map((state, id) => ({ state, id })), 5);
  assertEquals(seen.map(({ id }) => id), [4, 3, 5, 1, 2]);
});
