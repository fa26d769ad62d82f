/**
 * An index of the browser's HTTP cache that records which request fetched each thumbnail.
 *
 * The cache only finds a response by its exact URL, and the same set of thumbnails is rarely on screen twice. The index
 * stores no images, so the browser still limits their storage and only serves them to the session that loaded them.
 */
import { inThumbnailBatches } from "../../../lib/database.ts";

interface Batch {
  /** The request URL. */
  key: string;
  names: string[];
  loadedAtMs: number;
}

// The max-age of the responses. A cache-only fetch doesn't check it, so we have to.
const MAX_AGE_MS = 7 * 24 * 3600 * 1000;

// A batch is a row or a screenful of thumbnails. Each record takes up to 2.5 kB.
const MAX_BATCHES = 2000;

const newestByName = new Map<string, Batch>();
const indexLoaded = readIndex();

/** Return the URLs of earlier requests that fetched any of these thumbnails. */
export async function findCachedBatches(names: string[], { mayBeStale }: { mayBeStale: boolean }): Promise<string[]> {
  await indexLoaded;
  const batches = names.flatMap((name) => newestByName.get(name) ?? []);
  const usable = batches.filter(({ loadedAtMs }) => mayBeStale || Date.now() - loadedAtMs < MAX_AGE_MS);
  return [...new Set(usable.map(({ key }) => key))];
}

export function recordBatch(address: string, names: string[]): void {
  const batch = { key: address, names, loadedAtMs: Date.now() };
  addToIndex(batch);
  inThumbnailBatches("readwrite", (store) => store.put(batch));
}

/** Load the index saved by earlier visits, and delete the oldest batches if it's over the limit. */
async function readIndex(): Promise<void> {
  const batches = await inThumbnailBatches<Batch[]>("readonly", (store) => store.getAll()) ?? [];
  batches.sort((one, other) => one.loadedAtMs - other.loadedAtMs);
  batches.slice(-MAX_BATCHES).forEach(addToIndex);
  const surplus = batches.slice(0, -MAX_BATCHES);
  if (surplus.length) inThumbnailBatches("readwrite", (store) => surplus.forEach(({ key }) => store.delete(key)));
}

function addToIndex(batch: Batch): void {
  for (const name of batch.names) newestByName.set(name, batch);
}
