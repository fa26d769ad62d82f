/** In-memory versions of the parts of Web Storage, Cache Storage and IndexedDB that the web app uses. */
import { ORIGIN } from "./fake_gateway.ts";

export class FakeWebStorage {
  private readonly items = new Map<string, string>();

  getItem(key: string): string | null {
    return this.items.get(key) ?? null;
  }

  setItem(key: string, value: string): void {
    this.items.set(key, value);
  }

  removeItem(key: string): void {
    this.items.delete(key);
  }
}

function toUrl(key: string | Request): string {
  return key instanceof Request ? key.url : new URL(key, ORIGIN).href;
}

export class FakeCache {
  private readonly responses = new Map<string, Response>();

  /** Set this to reject the writes that a nearly full device has no room for. */
  isTooLarge = (_url: string) => false;

  put(key: string | Request, response: Response): Promise<void> {
    if (this.isTooLarge(toUrl(key))) return Promise.reject(new DOMException("", "QuotaExceededError"));
    this.responses.delete(toUrl(key)); // moves it to the end
    this.responses.set(toUrl(key), response);
    return Promise.resolve();
  }

  match(key: string | Request): Promise<Response | undefined> {
    return Promise.resolve(this.responses.get(toUrl(key))?.clone());
  }

  delete(key: string | Request): Promise<boolean> {
    return Promise.resolve(this.responses.delete(toUrl(key)));
  }

  keys(key?: string): Promise<Request[]> {
    const urls = [...this.responses.keys()].filter((url) => !key || url === toUrl(key));
    return Promise.resolve(urls.map((url) => new Request(url)));
  }
}

export class FakeCacheStorage {
  private readonly caches = new Map<string, FakeCache>();

  open(name: string): Promise<FakeCache> {
    const cache = this.caches.get(name) ?? new FakeCache();
    this.caches.set(name, cache);
    return Promise.resolve(cache);
  }

  async match(key: string, { cacheName }: { cacheName: string }): Promise<Response | undefined> {
    return await this.caches.get(cacheName)?.match(key);
  }

  has(name: string): Promise<boolean> {
    return Promise.resolve(this.caches.has(name));
  }

  delete(name: string): Promise<boolean> {
    return Promise.resolve(this.caches.delete(name));
  }

  keys(): Promise<string[]> {
    return Promise.resolve([...this.caches.keys()]);
  }
}

interface StoredRecord {
  key: string;
}

interface FakeRequest<T> {
  result: T;
  onsuccess?: () => void;
}

function succeed<T>(result: T): FakeRequest<T> {
  const request: FakeRequest<T> = { result };
  queueMicrotask(() => request.onsuccess?.());
  return request;
}

class FakeObjectStore {
  constructor(private readonly records: Map<string, StoredRecord>) {}

  get(key: string): FakeRequest<StoredRecord | undefined> {
    const record = this.records.get(key);
    return succeed(record && { ...record });
  }

  getAll(): FakeRequest<StoredRecord[]> {
    return succeed([...this.records.values()].map((record) => ({ ...record })));
  }

  count(): FakeRequest<number> {
    return succeed(this.records.size);
  }

  put(record: StoredRecord): FakeRequest<string> {
    this.records.set(record.key, { ...record });
    return succeed(record.key);
  }

  delete(key: string): FakeRequest<void> {
    return succeed(void this.records.delete(key));
  }

  clear(): FakeRequest<void> {
    return succeed(this.records.clear());
  }
}

interface FakeTransaction {
  objectStore(): FakeObjectStore;
  oncomplete?: () => void;
}

/** Each database has one store, as in database.ts. */
export class FakeIndexedDb {
  /** Set this to reject every write, as a full device does. */
  isFull = false;
  private readonly databases = new Map<string, Map<string, StoredRecord>>();

  open(name: string): FakeRequest<{ transaction(store: string, mode: IDBTransactionMode): FakeTransaction }> {
    return succeed({ transaction: (_store, mode) => this.begin(name, mode) });
  }

  reset(): void {
    this.isFull = false;
    this.databases.clear();
  }

  private begin(name: string, mode: IDBTransactionMode): FakeTransaction {
    if (this.isFull && mode === "readwrite") throw new DOMException("", "QuotaExceededError");
    const records = this.databases.get(name) ?? new Map();
    this.databases.set(name, records);
    const transaction: FakeTransaction = { objectStore: () => new FakeObjectStore(records) };
    setTimeout(() => transaction.oncomplete?.());
    return transaction;
  }
}
