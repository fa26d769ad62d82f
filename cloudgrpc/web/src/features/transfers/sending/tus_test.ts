import { deepStrictEqual } from "node:assert";
import { ApiError } from "../../../lib/api.ts";
import { CHUNK_BYTES, PieceSizer } from "./piece_size.ts";
import type { Transmit } from "./transmit.ts";
import { type Progress, sendFile, type TusFile } from "./tus.ts";

const MB = 1 << 20;
const file = (url?: string): TusFile => ({
  content: new Blob([new Uint8Array(10 * MB)]),
  name: "Été.mp4",
  parentId: "f1",
  mime: "video/mp4",
  fingerprint: "web-1",
  expectedVersion: 0,
  url,
});

function sendByTus(file: TusFile, transmit: Transmit, progress: Progress): Promise<{ fileId: string }> {
  return sendFile(file, transmit, progress, () => Promise.reject(new Error("sent whole")), new PieceSizer());
}

/** A fake server that only keeps whole chunks of an interrupted piece, and can simulate a dropped connection. */
class FakeServer {
  kept = 0;
  calls: string[] = [];
  cutAfter = Infinity;
  isForgotten = false;

  transmit: Transmit = (method, url, { headers, body }) => {
    this.calls.push(`${method} ${url} ${headers["Upload-Offset"] ?? headers["Upload-Length"] ?? ""}`.trim());
    if (method === "HEAD" && this.isForgotten) return Promise.reject(new ApiError("http_404", ""));
    if (method === "PATCH" && body) {
      const arrived = Math.min(this.kept + body.size, this.cutAfter);
      const isCut = arrived < this.kept + body.size;
      this.kept = isCut ? arrived - arrived % CHUNK_BYTES : arrived;
      if (isCut) return Promise.reject(new ApiError("gateway_unreachable", "", {}, 0, true));
    }
    const done = this.kept === 10 * MB && { "Cloudgrpc-File-Id": "id1", "Cloudgrpc-Version": "2" };
    const answer = { Location: "/uploads/u1?expected_version=0", "Upload-Offset": String(this.kept), ...done };
    return Promise.resolve(new Response(null, { status: 204, headers: answer }));
  };
}

Deno.test("tus upload is sent in parts, and progress never exceeds the confirmed bytes", async () => {
  const [server, moves, begun] = [new FakeServer(), [] as number[], [] as string[]];
  const stored = await sendByTus(file(), server.transmit, {
    begun: (url) => begun.push(url),
    moved: (kept) => moves.push(kept / MB),
  });
  deepStrictEqual(stored, { fileId: "id1", version: 2 });
  deepStrictEqual(begun, ["/uploads/u1?expected_version=0"]);
  deepStrictEqual(moves[0], 0);
  deepStrictEqual(moves.at(-1), 10);
  deepStrictEqual(server.calls[0], `POST /uploads ${10 * MB}`);
});

Deno.test("tus upload resumes after a disconnect and sends only the missing bytes", async () => {
  const server = new FakeServer();
  const progress = { begun: () => {}, moved: () => {} };
  server.cutAfter = 9 * MB;
  const failed = await sendByTus(file(), server.transmit, progress).catch((error) => error.code);
  deepStrictEqual([failed, server.kept], ["gateway_unreachable", 8 * MB]);
  server.cutAfter = Infinity;
  server.calls = [];
  await sendByTus(file("/uploads/u1"), server.transmit, progress);
  deepStrictEqual(server.calls, ["HEAD /uploads/u1", `PATCH /uploads/u1 ${8 * MB}`, `PATCH /uploads/u1 ${9 * MB}`]);
});

Deno.test("tus upload is detected as complete if its final response was lost", async () => {
  const server = new FakeServer();
  server.kept = 10 * MB;
  const stored = await sendByTus(file("/uploads/u1"), server.transmit, { begun: () => {}, moved: () => {} });
  deepStrictEqual([stored.fileId, server.calls.length], ["id1", 1]);
});

Deno.test("tus upload restarts if the server has deleted it", async () => {
  const server = new FakeServer();
  server.isForgotten = true;
  await sendByTus(file("/uploads/old"), server.transmit, { begun: () => {}, moved: () => {} });
  deepStrictEqual(server.calls.slice(0, 2), ["HEAD /uploads/old", `POST /uploads ${10 * MB}`]);
});
