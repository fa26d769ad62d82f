/** The live event feed. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { accountEventText } from "../../../lib/account_events.ts";
import { translateCoded } from "../../../lib/catalogue.ts";
import { time } from "../../../lib/format.ts";
import { ENGLISH, language, type Message, msg, t } from "../../../lib/language.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { address } from "../../../lib/router.ts";
import type { Coded, StreamEventsRequest, SystemEvent } from "../../../lib/rpc_types.ts";
import { Waiting } from "../../../ui/loading_states.tsx";
import { ErrorBoundary } from "../../../ui/error_boundary.tsx";
import { Link } from "../../../ui/link.tsx";
import { formatTimestamp } from "../../lib/texts.ts";
import { cluster } from "../../lib/live_updates.ts";
import { Field, Filters, Select, splitList } from "../../ui/fields.tsx";
import { EmptyMessage, Section } from "../../ui/parts.tsx";
import { ActionButton, ErrorMessage } from "../../ui/confirmations.tsx";
import { formatActor } from "./actor.ts";
import { followEvents } from "./feed.ts";

const INITIAL_LIMIT = 100;
/** Topic labels, keyed by the event types that each topic matches. */
const TOPICS: Record<string, Message> = {
  "": msg("All"),
  "node. certificate. authority.": msg("Nodes"),
  "copy. copies. chunks. collecting. repair. scrub. backup. cluster. clock. site.": msg("Maintenance"),
  "account. user. quota. invitation.": msg("People"),
  "session. code. mail. sign_in_link. pairing_code.": msg("Sign-ins"),
  "payment. payments.": msg("Payments"),
  "file. folder. entry. trash. upload. version. versions. share.": msg("Files"),
  "link.": msg("Public links"),
  "access_key. admin_key. master_key.": msg("Keys"),
  "refused.": msg("Rejected requests"),
};

export function EventsPage(): JSX.Element {
  const first = address.value.query.get("user") ?? "";
  const [{ topic = "", user }, setFields] = useState<Record<string, string>>({ user: first });
  const [limit, setLimit] = useState(INITIAL_LIMIT);
  const [isPaused, setPaused] = useState(false);
  const topics = Object.entries(TOPICS).filter(([types]) => !types.includes("payments.") || !cluster.value.hasNoSales);
  return (
    <Section
      title={t("Events")}
      actions={
        <ActionButton
          needs="view"
          name={t(isPaused ? "Continue" : "Pause")}
          run={() => setPaused(!isPaused)}
        />
      }
    >
      <Filters
        apply={(fields) => {
          setPaused(false);
          setFields(fields);
        }}
      >
        <Select label={t("Topic")} name="topic" options={Object.fromEntries(topics)} />
        <Field label={t("Email address")} name="user" defaultValue={first} />
      </Filters>
      <EventFeed key={topic + user} filter={{ types: splitList(topic), user }} limit={limit} isPaused={isPaused}>
        <p>
          <ActionButton needs="view" name={t("Show older events")} run={() => setLimit(limit * 2)} />
        </p>
      </EventFeed>
    </Section>
  );
}

/** `children` are shown after the list when there may be older events to load. */
export function EventFeed(
  { filter = {}, limit, isPaused, children }: {
    filter?: StreamEventsRequest;
    limit: number;
    isPaused?: boolean;
    children?: ComponentChildren;
  },
): JSX.Element {
  const [{ events, error }, setState] = useState<{ events?: SystemEvent[]; error?: unknown }>({});
  useEffect(() => {
    const stop = new AbortController();
    if (!isPaused) followEvents(filter, limit, stop.signal, (events, error) => setState({ events, error }));
    return () => stop.abort();
  }, [limit, isPaused]);
  return (
    <>
      <ErrorMessage error={error} />
      {events ? <EventList events={[...events].reverse()} /> : !error && <Waiting />}
      {events?.length === limit && !isPaused && children}
    </>
  );
}

/** Translate an event. Return undefined in English, so that admins see the server's own, more detailed message. */
function eventText(coded: Coded): string | undefined {
  if (language.value === ENGLISH) return undefined;
  return translateCoded("event", coded) ?? accountEventText(coded);
}

/** Omit the date for today's events. */
function formatEventTime(timestamp = ""): string {
  const date = new Date(timestamp);
  return date.toDateString() === new Date().toDateString() ? time(date) : formatTimestamp(timestamp);
}

export function EventList({ events = [] }: { events?: SystemEvent[] }): JSX.Element {
  if (!events.length) return <EmptyMessage />;
  return (
    <dl class="pairs events">
      {events.map((event) => (
        <ErrorBoundary key={event.eventId}>
          <EventRow {...event} />
        </ErrorBoundary>
      ))}
    </dl>
  );
}

function EventRow({ timestamp, eventType = "", message = "", by, userId, coded }: SystemEvent): JSX.Element {
  const translated = coded && eventText(coded);
  const people = [...new Set([JSON.parse(coded?.facts ?? "{}").email, formatActor(by)])];
  return (
    <div>
      <dt title={timestamp}>{formatEventTime(timestamp)}</dt>
      <dd title={eventType}>
        {translated ? <span title={message}>{translated}</span> : <span lang="en">{withoutMarks(message)}</span>}
        {people.map((who) =>
          who && !(translated || message).includes(who) && <span key={who} class="quiet">{` · ${who}`}</span>
        )}
        {userId && (
          <>
            {" · "}
            <Link href={`/admin/people/${userId}`}>{t("Account")}</Link>
          </>
        )}
      </dd>
    </div>
  );
}
