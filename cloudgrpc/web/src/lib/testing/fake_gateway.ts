/** The fake `fetch` for tests: a gateway that records each request, and responds as the test tells it to. */
import type { Method, Requests, Responses } from "../rpc_types.ts";

export const ORIGIN = "https://drive.example.org";

export interface SentRequest extends RequestInit {
  url: URL;
}

type Handler<Request, Result> = (request: Request) => Result | Promise<Result>;

export class FakeGateway {
  /** The requests that had no handler. The web app takes them for a lost connection, which could hide a mistake. */
  readonly unexpected: string[] = [];
  private readonly handlers = new Map<string, Handler<SentRequest, Response>>();

  /** Handle a method and path, such as "PUT /files". Return a list that collects the requests. */
  onRoute(route: string, respond: Handler<SentRequest, Response>): SentRequest[] {
    const requests: SentRequest[] = [];
    this.handlers.set(route, (request) => {
      requests.push(request);
      return respond(request);
    });
    return requests;
  }

  /** Handle an RPC. Return a list that collects the requests. */
  onRpc<M extends Method>(method: M, respond: Handler<Requests[M], Responses[M] | Response>): Requests[M][] {
    const requests: Requests[M][] = [];
    this.onRoute(`POST /api/${method}`, async ({ body }) => {
      const request: Requests[M] = JSON.parse(String(body));
      requests.push(request);
      const result = await respond(request);
      return result instanceof Response ? result : Response.json(result);
    });
    return requests;
  }

  readonly fetch = (input: string | Request, options: RequestInit = {}): Promise<Response> => {
    const url = new URL(input instanceof Request ? input.url : input, ORIGIN);
    const route = `${input instanceof Request ? input.method : options.method ?? "GET"} ${url.pathname}`;
    const respond = this.handlers.get(route);
    if (!respond) this.unexpected.push(route);
    return new Promise((resolve, reject) => {
      const { signal } = options;
      signal?.addEventListener("abort", () => reject(signal.reason));
      Promise.resolve((respond ?? loseConnection)({ ...options, url })).then(resolve, reject);
    });
  };
}

/** Return the gateway's response for an error code. */
export function errorResponse(code: string, status = 400): Response {
  return Response.json({ error: code, message: code }, { status });
}

/** A handler that fails in the same way as `fetch` does without a connection. */
export function loseConnection(): never {
  throw new TypeError("Failed to fetch");
}
