/** What happened in the account and its drive, the newest first. */
import type { JSX } from "preact";
import { accountEventText } from "../../../lib/account_events.ts";
import { type Answers, call } from "../../../lib/api.ts";
import { moment } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { withoutMarks } from "../../../lib/marks.ts";
import { account } from "../../../lib/session.ts";
import { Shown } from "../../../ui/answers.tsx";
import { useWork } from "../../../ui/forms.ts";
import { FieldError } from "../../../ui/parts.tsx";
import { deviceName } from "./devices.ts";

type Happened = NonNullable<Answers["HistoryService/ListHistory"]["entries"]>[number];

const FIRST_ROWS = 8;
const MORE_ROWS = 100;

export function History(): JSX.Element {
  const { email, fullName } = account.value ?? {};
  const history = useLoaded(() => call("HistoryService/ListHistory", { pageSize: FIRST_ROWS }), `${email} ${fullName}`);
  const work = useWork();
  const more = (shown: Happened[], pageToken: string) =>
    work.run(async () => {
      const page = await call("HistoryService/ListHistory", { pageSize: MORE_ROWS, pageToken });
      history.set({ ...page, entries: [...shown, ...page.entries ?? []] });
    });
  return (
    <Shown of={history}>
      {({ entries = [], nextPageToken }) => (
        <>
          {entries.length
            ? <dl class="facts history">{entries.map((entry, row) => <Row key={row} {...entry} />)}</dl>
            : <p class="hint">{t("No recent activity.")}</p>}
          {nextPageToken && (
            <div class="buttons">
              <button
                type="button"
                class="button"
                aria-disabled={work.isBusy}
                onClick={() => more(entries, nextPageToken)}
              >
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

function Row({ eventType = "", timestamp = "", message = "", details = "{}", byEmail, coded }: Happened): JSX.Element {
  const facts = JSON.parse(details);
  return (
    <>
      <dt>{moment(new Date(timestamp))}</dt>
      <dd>
        {accountEventText(coded ?? { code: eventType, facts: details }) ?? withoutMarks(message)}
        {eventType === "session.started" && (
          <small>{[deviceName(facts.client), facts.from].filter(Boolean).join(" · ")}</small>
        )}
        {byEmail && byEmail !== account.value?.email && (
          <small>{byEmail === "operator" ? t("by an admin") : t("by {who}", { who: byEmail })}</small>
        )}
      </dd>
    </>
  );
}
