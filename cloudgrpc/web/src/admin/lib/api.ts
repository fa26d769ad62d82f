/** Client for AdminService. The admin key is stored in a cookie that scripts can't read. */
import { signal } from "@preact/signals";
import { isError, requestJson, send } from "../../lib/api.ts";
import { ADMIN_READS, type AdminCalls } from "../../lib/rpc_types.ts";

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

/** The signed-in admin. Undefined until the gateway responds, and has no role if no one is signed in. */
export const currentAdmin = signal<Admin | undefined>(undefined);

export async function post(method: keyof Calls, request: object, signal?: AbortSignal): Promise<Response> {
  const content = request instanceof Blob
    ? { body: request }
    : { body: JSON.stringify(request), headers: { "Content-Type": "application/json" } };
  try {
    return await send(`/admin/api/${method}`, { method: "POST", signal, ...content });
  } catch (error) {
    // Reloading also closes any dialogs and clears all the data that was fetched with the key.
    if (isError(error, "admin_key_wrong") && method !== "SignIn") location.reload();
    throw error;
  }
}

/** Call an RPC. Reads are retried after a connection failure, unless the caller passes a timeout signal. */
export function call<M extends keyof Calls>(
  method: M,
  request: Calls[M][0],
  signal?: AbortSignal,
): Promise<Calls[M][1]> {
  return requestJson(() => post(method, request, signal), !signal && ADMIN_READS.includes(method));
}

/** Yield the responses of a streaming RPC in batches, as they arrive. */
export async function* stream<M extends keyof Calls>(
  method: M,
  request: Calls[M][0],
  signal?: AbortSignal,
): AsyncGenerator<Calls[M][1][]> {
  const reader = (await post(method, request, signal)).body!.pipeThrough(new TextDecoderStream()).getReader();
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
