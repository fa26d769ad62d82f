import { deepStrictEqual } from "node:assert";
import { computeVerdict, estimateDates, type ScannedFile } from "./deletion_cutoff.ts";

const march = (day: number, hour = 0) => new Date(2024, 2, day, hour).getTime();

function safeFile(earliestMs: number, path = "DCIM/Camera/a.jpg"): ScannedFile {
  return { path, mark: String(earliestMs), earliestMs, likelyMs: earliestMs, isSafe: true };
}

function unsafeFile(earliestMs: number): ScannedFile {
  return { ...safeFile(earliestMs), isSafe: false };
}

function getLastSafeDay(files: ScannedFile[], readAt: number): number | undefined {
  return computeVerdict(files, readAt, new Set()).lastSafeDay?.getDate();
}

Deno.test("last safe day is the day before the first unsafe file", () => {
  deepStrictEqual(
    getLastSafeDay(
      [safeFile(march(2)), safeFile(march(13, 8)), unsafeFile(march(13, 9)), safeFile(march(15))],
      march(20),
    ),
    12,
  );
});

Deno.test("last safe day is always before the day the folder was scanned", () => {
  deepStrictEqual(getLastSafeDay([safeFile(march(2)), safeFile(march(20, 8))], march(20, 9)), 19);
  deepStrictEqual(getLastSafeDay([safeFile(march(20, 8))], march(20, 9)), undefined);
});

Deno.test("last safe day is undefined if the oldest file is unsafe", () => {
  deepStrictEqual(getLastSafeDay([unsafeFile(march(2)), safeFile(march(3))], march(20)), undefined);
});

Deno.test("unwanted files don't affect the last safe day and never count as deletable", () => {
  const meme = unsafeFile(march(2));
  const photo = safeFile(march(3));
  const verdict = computeVerdict([meme, photo], march(20), new Set([meme.mark]));
  deepStrictEqual([verdict.lastSafeDay?.getDate(), verdict.deletable, verdict.unwanted], [19, [photo], [meme]]);
});

Deno.test("backup verdict lists parent folders of deletable files and counts each file once", () => {
  const files = [
    safeFile(march(2), "DCIM/Camera/a.jpg"),
    safeFile(march(2), "Camera/a.jpg"),
    safeFile(march(3), "Media/WhatsApp Images/b.jpg"),
    safeFile(march(20), "DCIM/Screenshots/c.png"),
  ];
  const { albums, deletable } = computeVerdict(files, march(20, 9), new Set());
  deepStrictEqual([albums, deletable.length], [["Camera", "WhatsApp Images"], 2]);
});

Deno.test("file date is the earliest of its modified time, filename date and metadata date", () => {
  deepStrictEqual(estimateDates("IMG-20240302-WA0001.jpg", march(20)).earliestMs, march(2));
  deepStrictEqual(estimateDates("IMG_20240325_101010.jpg", march(20)).earliestMs, march(20));
  deepStrictEqual(estimateDates("1720240302.jpg", march(20)).earliestMs, march(20));
  deepStrictEqual(
    estimateDates("IMG_20240318.jpg", march(20), Date.UTC(2024, 2, 5, 14)).earliestMs,
    Date.UTC(2024, 2, 5),
  );
});

Deno.test("deletable files exclude a photo taken the morning after the last safe day", () => {
  const old = safeFile(march(2));
  const morning = { ...safeFile(0), ...estimateDates("a.jpg", march(20, 1), Date.UTC(2024, 2, 20, 1)) };
  deepStrictEqual(computeVerdict([old, morning], march(20, 9), new Set()).deletable, [old]);
});
