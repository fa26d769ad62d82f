/** Stream events: load the most recent ones, then receive new ones, without missing any if the connection drops. */
import { ApiError } from "../../../lib/api.ts";
import type { StreamEventsRequest, SystemEvent } from "../../../lib/rpc_types.ts";
import { num, stream } from "../../lib/api.ts";
import { cluster, sleep } from "../../lib/live_updates.ts";
import { CONTENT_SILENCE_MS } from "../../../lib/deadlines.ts";

const RETRY_MS = 2000;
const STREAM_LIFETIME_MS = 50_000; // a connection can die silently, so each stream is reopened after this long

/** Call `report` with the latest `limit` events, oldest first, until `stop` is aborted. */
export async function followEvents(
  filter: StreamEventsRequest,
  limit: number,
  stop: AbortSignal,
  report: (events?: SystemEvent[], error?: unknown) => void,
): Promise<void> {
  let known: FeedState | undefined;
  for (; !stop.aborted; await sleep(RETRY_MS)) {
    if (document.hidden) continue; // browsers share just six connections between all tabs
    const connection = new AbortController();
    const disconnect = () => connection.abort();
    stop.addEventListener("abort", disconnect, { signal: connection.signal });
    document.addEventListener("visibilitychange", disconnect, { signal: connection.signal });
    try {
      known ??= await fetchLatestEvents(filter, limit, connection.signal);
      report(known.events);
      setTimeout(disconnect, STREAM_LIFETIME_MS);
      for await (
        const events of stream("StreamSystemEvents", { ...filter, afterId: String(known.lastId) }, {
          signal: connection.signal,
        })
      ) {
        known = appendEvents(known, events, limit);
        report(known.events);
      }
    } catch (error) {
      if (error instanceof ApiError && !error.isOffline && !stop.aborted) {
        report(known?.events, error);
        if (error.facts.field === "after_id") known = undefined; // the gateway has a different database now
      }
    }
    disconnect();
  }
}

interface FeedState {
  events: SystemEvent[];
  lastId: number;
}

function appendEvents(known: FeedState, events: SystemEvent[], limit: number): FeedState {
  return {
    events: [...known.events, ...events].slice(-limit),
    lastId: Math.max(known.lastId, num(events.at(-1)?.eventId)),
  };
}

/**
 * Fetch the latest `limit` matching events. The stream can only be read forwards, so start further and further back
 * until enough events match.
 */
async function fetchLatestEvents(filter: StreamEventsRequest, limit: number, signal: AbortSignal): Promise<FeedState> {
  const lastId = num(cluster.peek().lastEventId);
  for (let back = limit;; back *= 8) {
    let known: FeedState = { events: [], lastId };
    const request = { ...filter, afterId: String(Math.max(0, lastId - back)), stopAtEnd: true };
    for await (const events of stream("StreamSystemEvents", request, { signal, silenceMs: CONTENT_SILENCE_MS })) {
      known = appendEvents(known, events, limit);
    }
    if (known.events.length >= limit || back >= lastId) return known;
  }
}
