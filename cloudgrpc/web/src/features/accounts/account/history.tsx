/** The history of the account and its files, newest first. */
import type { JSX } from "preact";
import { useRef } from "preact/hooks";
import { accountEventText } from "../../../lib/account_events.ts";
import { call, type Responses } from "../../../lib/api.ts";
import { shortDateTime } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { useFresh } from "../../../lib/loading.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { account } from "../../../lib/session.ts";
import { Shown } from "../../../ui/loading_states.tsx";
import { useAsyncAction } from "../../../ui/forms.ts";
import { ErrorBoundary } from "../../../ui/error_boundary.tsx";
import { FieldError } from "../../../ui/parts.tsx";
import { deviceName } from "./devices.ts";

type Page = Responses["HistoryService/ListHistory"];
type HistoryEvent = NonNullable<Page["entries"]>[number];

const FIRST_ROWS = 8;
const MORE_ROWS = 100;

/** Return the entries loaded so far, followed by the next page. */
async function readMore(known: Page): Promise<Page> {
  const page = await call("HistoryService/ListHistory", { pageSize: MORE_ROWS, pageToken: known.nextPageToken });
  return { ...page, entries: [...known.entries ?? [], ...page.entries ?? []] };
}

/** Read from the start, and include at least `count` entries, so that a refresh doesn't shorten the list. */
async function readAtLeast(count: number): Promise<Page> {
  let known = await call("HistoryService/ListHistory", { pageSize: FIRST_ROWS });
  while (known.nextPageToken && (known.entries?.length ?? 0) < count) known = await readMore(known);
  return known;
}

export function History(): JSX.Element {
  const { email, fullName } = account.value ?? {};
  const shownCount = useRef(0);
  const history = useFresh(() => readAtLeast(shownCount.current), `${email} ${fullName}`);
  shownCount.current = history.data?.entries?.length ?? 0;
  const work = useAsyncAction();
  const showMore = () => work.run(async () => history.set(await readMore(history.data!)));
  return (
    <Shown of={history}>
      {({ entries = [], nextPageToken }) => (
        <>
          {entries.length
            ? (
              <dl class="facts history">
                {entries.map((entry, row) => (
                  <ErrorBoundary key={row}>
                    <Row {...entry} />
                  </ErrorBoundary>
                ))}
              </dl>
            )
            : <p class="hint">{t("No recent activity.")}</p>}
          {nextPageToken && (
            <div class="buttons">
              <button type="button" class="button" aria-disabled={work.isBusy} onClick={showMore}>
                {t("Show more")}
              </button>
            </div>
          )}
          {!!work.error && <FieldError id="history-error" error={work.error} />}
        </>
      )}
    </Shown>
  );
}

function Row(
  { eventType = "", timestamp = "", message = "", details = "{}", byEmail, isByRemovedAccount, coded }: HistoryEvent,
): JSX.Element {
  const facts = JSON.parse(details);
  return (
    <>
      <dt>{shortDateTime(new Date(timestamp))}</dt>
      <dd>
        {accountEventText(coded ?? { code: eventType, facts: details }) ?? withoutMarks(message)}
        {eventType === "session.started" && (
          <small>{[deviceName(facts.client), facts.from].filter(Boolean).join(" · ")}</small>
        )}
        {isByRemovedAccount && <small>{t("by a removed account")}</small>}
        {byEmail && byEmail !== account.value?.email && (
          <small>{byEmail === "operator" ? t("by an admin") : t("by {who}", { who: byEmail })}</small>
        )}
      </dd>
    </>
  );
}
