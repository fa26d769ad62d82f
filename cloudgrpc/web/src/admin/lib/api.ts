/** Client for AdminService. The admin key is stored in a cookie that scripts can't read. */
import { signal } from "@preact/signals";
import { isError, requestJson, send } from "../../lib/api.ts";
import { ADMIN_READS, type AdminCalls } from "../../lib/rpc_types.ts";
import { CONTENT_SILENCE_MS, LONG_SILENCE_MS, type RequestOptions, SILENCE_MS } from "../../lib/deadlines.ts";

export interface Admin {
  name?: string;
  role?: "view" | "operate" | "own";
  /** The command-line options needed by a node that runs on the same machine as the gateway. */
  nodeOptions?: string;
  /** Whether the gateway listens for nodes on an address that other machines can reach. */
  acceptsRemoteNodes?: boolean;
}
interface Calls extends AdminCalls {
  SignIn: [{ adminKey: string }, Admin];
  SignOut: [object, Admin];
  WhoAmI: [object, Admin];
}

const LONG_READS: (keyof Calls)[] = [
  "GetShopReport",
  "GetSearchIndex",
  "GetAllPayments",
  "GetUserDetails",
];

/** The signed-in admin. Undefined until the gateway responds, and has no role if no one is signed in. */
export const currentAdmin = signal<Admin | undefined>(undefined);

export async function post(method: keyof Calls, request: object, options: RequestOptions = {}): Promise<Response> {
  const content = request instanceof Blob
    ? { body: request }
    : { body: JSON.stringify(request), headers: { "Content-Type": "application/json" } };
  try {
    return await send(`/admin/api/${method}`, { method: "POST", ...options, ...content });
  } catch (error) {
    // Reloading also closes any dialogs and clears all the data that was fetched with the key.
    if (isError(error, "admin_key_wrong") && method !== "SignIn") location.reload();
    throw error;
  }
}

/** Call an RPC. A read has a deadline on silence, and is retried on connection errors if `isPatient`. */
export function call<M extends keyof Calls>(
  method: M,
  request: Calls[M][0],
  { isPatient = true } = {},
): Promise<Calls[M][1]> {
  const isRead = method === "WhoAmI" || ADMIN_READS.includes(method);
  const readSilenceMs = LONG_READS.includes(method) ? LONG_SILENCE_MS : SILENCE_MS;
  return requestJson(() => post(method, request, { silenceMs: isRead ? readSilenceMs : 0 }), isPatient && isRead);
}

/** Yield the responses of a streaming RPC in batches, as they arrive. */
export async function* stream<M extends keyof Calls>(
  method: M,
  request: Calls[M][0],
  options: RequestOptions = { silenceMs: CONTENT_SILENCE_MS },
): AsyncGenerator<Calls[M][1][]> {
  const reader = (await post(method, request, options)).body!.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = "";;) {
    const { done, value } = await reader.read();
    if (done) return;
    const lines = (rest + value).split("\n");
    rest = lines.pop()!;
    yield lines.map((line) => JSON.parse(line));
  }
}

/** Convert a numeric response field to a number. Responses omit 0 and encode 64-bit integers as strings. */
export function num(value: string | number | undefined): number {
  return Number(value ?? 0);
}
