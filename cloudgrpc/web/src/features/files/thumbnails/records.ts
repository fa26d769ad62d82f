/** Streaming parser for GET /thumbnails. Each record is a JSON line followed by the number of bytes it specifies. */

export interface ThumbnailRecord {
  name: string;
  /** Empty if the gateway reported an error. */
  picture: Uint8Array<ArrayBuffer>;
  /** False for an error, and for a picture that the gateway will replace. */
  isFinal: boolean;
}

const NEWLINE = 10;

/** Yield each record as soon as it's complete. An error response yields nothing. */
export async function* readRecords(response: Response): AsyncGenerator<ThumbnailRecord> {
  if (!response.ok) return;
  const reader = response.body!.getReader();
  let unread = new Uint8Array();
  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
    unread = concatBytes(unread, piece.value);
    while (unread.includes(NEWLINE)) {
      const start = unread.indexOf(NEWLINE) + 1;
      const head = JSON.parse(new TextDecoder().decode(unread.subarray(0, start)));
      const end = start + head.length;
      if (end > unread.length) break;
      yield { name: head.id, picture: unread.subarray(start, end), isFinal: !!head.final };
      unread = unread.subarray(end);
    }
  }
}

function concatBytes(first: Uint8Array, second: Uint8Array): Uint8Array<ArrayBuffer> {
  const both = new Uint8Array(first.length + second.length);
  both.set(first);
  both.set(second, first.length);
  return both;
}
