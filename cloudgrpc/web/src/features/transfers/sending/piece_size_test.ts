import { deepStrictEqual } from "node:assert";
import { ApiError, connectionError } from "../../../lib/api.ts";
import { CHUNK_BYTES, PieceSizer } from "./piece_size.ts";
import type { Transmit } from "./transmit.ts";
import { sendFile } from "./tus.ts";

const MIB = 1 << 20;

/** A server behind a proxy and a connection with the given limits. Time is simulated. */
class FakeConnection {
  bytesPerS = 100 * MIB;
  maxBytes = Infinity;
  maxS = Infinity;
  /** The bytes that the browser reports as sent before they've left the device. */
  bufferBytes = 0;
  keepsIncompleteChunks = true;
  losesNextResponse = false;
  /** The method and size of each request with a body. */
  requests: [string, number][] = [];
  private nowMs = 0;
  private kept = 0;
  private fileBytes = 0;
  private sizer = new PieceSizer(() => this.nowMs);

  /** Upload a file, retrying like the queue does. Returns the number of failures. */
  async upload(fileBytes: number): Promise<number> {
    Object.assign(this, { fileBytes, kept: 0, requests: [] });
    const content = new Blob([new Uint8Array(fileBytes)]);
    const file = { content, name: "a", parentId: "", mime: "", fingerprint: "a", url: "" };
    const progress = { begun: (url: string) => file.url = url, moved: () => {} };
    const put = (transmit: Transmit) => transmit("PUT", "/files", { headers: {}, body: content });
    for (let failures = 0;; failures++) {
      try {
        await sendFile(file, this.transmit, progress, put, this.sizer);
        return failures;
      } catch (error) {
        if (!(error instanceof ApiError && error.isOffline) || failures === 10) throw error;
      }
    }
  }

  private transmit: Transmit = (method, _url, { body, onSent }) => {
    const error = body && this.receive(method, body.size, onSent);
    const done = this.kept === this.fileBytes && { "Cloudgrpc-File-Id": "id" };
    const headers = { Location: "/uploads/u", "Upload-Offset": String(this.kept), ...done };
    return error ? Promise.reject(error) : Promise.resolve(new Response(null, { status: 204, headers }));
  };

  private receive(method: string, bytes: number, onSent?: (bytes: number) => void): ApiError | undefined {
    this.requests.push([method, bytes]);
    const end = this.kept + bytes;
    if (bytes > this.maxBytes) return new ApiError("http_413", "");
    if (!this.keepsIncompleteChunks && end % CHUNK_BYTES && end < this.fileBytes) {
      return new ApiError("too_many_slow", "");
    }
    const seconds = bytes / this.bytesPerS;
    this.nowMs += Math.min(seconds, this.maxS) * 1000;
    onSent?.(Math.min(bytes, this.maxS * this.bytesPerS + this.bufferBytes));
    if (seconds > this.maxS || this.losesNextResponse) {
      this.losesNextResponse = false;
      return connectionError();
    }
    this.kept = end;
  }
}

const connection = (limits: Partial<FakeConnection>) => Object.assign(new FakeConnection(), limits);

Deno.test("fast connection sends whole chunks after the first piece, and photos in one request", async () => {
  const fast = connection({});
  await fast.upload(80 * MIB);
  deepStrictEqual(fast.requests.map(([, bytes]) => bytes / MIB), [1, 63, 16]);
  await fast.upload(3 * MIB);
  deepStrictEqual(fast.requests, [["PUT", 3 * MIB]]);
});

Deno.test("slow upload never hits a 60-second limit", async () => {
  for (const bytes of [6_000_000, 3_500_000]) {
    deepStrictEqual(await connection({ bytesPerS: 50_000, maxS: 60 }).upload(bytes), 0);
  }
});

Deno.test("pieces shrink after a timeout, even if the browser reported everything as sent", async () => {
  deepStrictEqual(await connection({ bytesPerS: 5000, maxS: 60 }).upload(6_000_000), 1);
  deepStrictEqual(await connection({ bytesPerS: 5000, maxS: 60, bufferBytes: MIB }).upload(MIB), 3);
});

Deno.test("pieces shrink when a fast connection becomes slow", async () => {
  const changing = connection({ maxS: 60 });
  await changing.upload(2 * MIB);
  changing.bytesPerS = 50_000;
  deepStrictEqual(await changing.upload(4 * MIB), 1);
});

Deno.test("size limit is learned from 413 responses and remembered", async () => {
  const limited = connection({ maxBytes: MIB });
  deepStrictEqual(await limited.upload(10 * MIB), 0);
  await limited.upload(3 * MIB);
  deepStrictEqual(limited.requests, [["PATCH", MIB], ["PATCH", MIB], ["PATCH", MIB]]);
  deepStrictEqual(await connection({ maxBytes: 100_000 }).upload(500_000), 0);
});

Deno.test("upload fails if the proxy rejects even the smallest piece", async () => {
  deepStrictEqual(await connection({ maxBytes: 1000 }).upload(MIB).catch((error) => error.code), "http_413");
});

Deno.test("file whose response was lost is retried in one request, which the server recognises", async () => {
  const lossy = connection({ bytesPerS: 30_000, losesNextResponse: true });
  await lossy.upload(MIB);
  deepStrictEqual(lossy.requests, [["PUT", MIB], ["PUT", MIB]]);
});

Deno.test("whole chunks are sent if the server can't keep another incomplete one", async () => {
  deepStrictEqual(await connection({ bytesPerS: 50_000, keepsIncompleteChunks: false }).upload(6_000_000), 0);
});
