/**
 * Decide how much of a file to send in one request.
 *
 * Proxies limit a request's duration and size. By default, Traefik allows 60 seconds and nginx allows 1 MiB.
 */
import { ApiError, isError } from "../../../lib/api.ts";
import type { Transmit } from "./transmit.ts";

export const CHUNK_BYTES = 4 << 20; // the server stores whole chunks most efficiently
const MIN_PIECE_BYTES = 64 << 10;
const FIRST_PIECE_BYTES = 1 << 20;
const MAX_PIECE_BYTES = 64 << 20; // Cloudflare rejects requests over 100 MB
const PIECE_S = 20; // with high latency, each pause between pieces costs about a second
/** A shorter request may have spent most of its time on latency, so it doesn't show that the connection is slow. */
const SLOW_REQUEST_S = 10;

/** A proxy rejected a request as too large, and the next one will be smaller. */
export class PieceTooLargeError extends Error {}

export class PieceSizer {
  private bySpeed = FIRST_PIECE_BYTES;
  private byProxy = MAX_PIECE_BYTES;
  /** Files that were sent in one request and got no response, each with its number of slow failures. */
  private unconfirmed = new WeakMap<Blob, number>();

  constructor(private readonly now = () => performance.now()) {}

  get pieceBytes(): number {
    return Math.min(this.bySpeed, this.byProxy);
  }

  fitsOneRequest(file: Blob): boolean {
    // The server may already have stored an unconfirmed file, and only recognises a retry of the same kind.
    const mayBeStored = (this.unconfirmed.get(file) ?? Infinity) < 2;
    return file.size <= Math.min(CHUNK_BYTES, mayBeStored ? this.byProxy : this.pieceBytes);
  }

  /** Return where the piece that starts at `offset` ends. If possible, that's at the end of a chunk or of the file. */
  chooseEnd(offset: number, fileBytes: number, maxBytes = Infinity): number {
    const end = offset + Math.min(this.pieceBytes, maxBytes);
    const chunkEnd = end - end % CHUNK_BYTES;
    return end >= fileBytes ? fileBytes : chunkEnd > offset ? chunkEnd : end;
  }

  /** Wrap `transmit` to adjust the piece size after each request. The wrapper can throw `PieceTooLargeError`. */
  measure(transmit: Transmit): Transmit {
    return async (method, url, options) => {
      const { body, onSent } = options;
      if (!body) return await transmit(method, url, options);
      const startedAt = this.now();
      const elapsedS = () => Math.max(1, this.now() - startedAt) / 1000;
      let sentBytes = 0;
      const countSent = (bytes: number) => {
        sentBytes = bytes;
        onSent?.(bytes);
      };
      try {
        const response = await transmit(method, url, { ...options, onSent: countSent });
        this.recordSuccess(body.size, elapsedS());
        return response;
      } catch (error) {
        if (isError(error, "http_413") && body.size > MIN_PIECE_BYTES) {
          this.recordTooLarge(body.size);
          throw new PieceTooLargeError();
        }
        if (error instanceof ApiError && error.isOffline) this.recordInterruption(body, sentBytes, elapsedS());
        throw error;
      }
    };
  }

  private recordSuccess(bytes: number, seconds: number): void {
    const fitting = bytesPerPiece(bytes, seconds);
    this.bySpeed = seconds < SLOW_REQUEST_S ? Math.max(this.bySpeed, fitting) : fitting;
  }

  /**
   * Lower the limit in large steps, because the browser may send a whole request before it's rejected. One step lands
   * on 1 MiB, nginx's default limit.
   */
  private recordTooLarge(bytes: number): void {
    while (this.byProxy >= bytes) this.byProxy /= 4;
  }

  private recordInterruption(body: Blob, sentBytes: number, seconds: number): void {
    const isSlow = seconds >= SLOW_REQUEST_S;
    if (sentBytes >= body.size || this.unconfirmed.has(body)) {
      this.unconfirmed.set(body, (this.unconfirmed.get(body) ?? 0) + Number(isSlow));
    }
    if (!isSlow) return;
    // Also halve the size, because `sentBytes` includes bytes that never left the device's buffers.
    const half = Math.max(MIN_PIECE_BYTES, Math.floor(body.size / 2));
    this.bySpeed = Math.min(half, bytesPerPiece(sentBytes, seconds));
  }
}

function bytesPerPiece(bytes: number, seconds: number): number {
  return Math.max(MIN_PIECE_BYTES, Math.floor(bytes / seconds * PIECE_S));
}

/** Shared by all uploads, so that each benefits from what the earlier ones have measured. */
export const pieceSizer = new PieceSizer();
