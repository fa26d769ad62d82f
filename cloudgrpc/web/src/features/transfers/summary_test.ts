import { deepStrictEqual } from "node:assert";
import { FILE_COST, summarize, visibleUploads } from "./summary.ts";
import type { UploadState } from "./upload.ts";

const upload = (state: UploadState, size: number, kept = 0, sent = kept) => ({
  state,
  kept,
  sent,
  file: { size } as File,
});

Deno.test("upload summary distinguishes confirmed bytes from bytes in flight", () => {
  const half = summarize([upload("running", 1e9, 5e8, 7.5e8)]);
  deepStrictEqual([half.kept.toFixed(2), half.sent.toFixed(2), half.active], ["0.50", "0.75", 1]);
  deepStrictEqual(half.left, 2.5e8 + FILE_COST);
});

Deno.test("upload summary shows progress for 1,000 empty files", () => {
  const files = Array.from({ length: 1000 }, (_, n) => upload(n < 250 ? "done" : "waiting", 0));
  const { kept, done, all, active } = summarize(files);
  deepStrictEqual([kept, done, all, active], [0.25, 250, 1000, 750]);
});

Deno.test("upload summary totals the files and bytes waiting for storage space", () => {
  const { full, fullBytes, active } = summarize([upload("full", 100, 40), upload("full", 50), upload("failed", 9)]);
  deepStrictEqual([full, fullBytes, active], [2, 110, 0]);
});

Deno.test("upload summary doesn't divide by zero when there are no uploads", () => {
  deepStrictEqual(summarize([]).kept, 0);
});

Deno.test("upload list shows running and failed uploads first, and finished ones newest first", () => {
  const states: UploadState[] = ["done", "waiting", "done", "failed", "running", "paused"];
  const seen = visibleUploads(states.map((state, id) => ({ state, id })), 5);
  deepStrictEqual(seen.map(({ id }) => id), [4, 3, 5, 1, 2]);
});
