/** The queue of reported links, and the accounts with the most link traffic. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { size } from "../../../lib/format.ts";
import { inContext, type Message, msg, t, translate } from "../../../lib/language.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import type { LinkReport } from "../../../lib/rpc_types.ts";
import { call } from "../../lib/api.ts";
import { formatTimestamp } from "../../lib/texts.ts";
import { Field, Filters, ReasonField, TextArea } from "../../ui/fields.tsx";
import { Badge, Live, Section, Table, TruncatedList } from "../../ui/parts.tsx";
import { useLive } from "../../lib/live_updates.ts";
import { ActionButton, confirmAction, showInfoDialog } from "../../ui/confirmations.tsx";

const EDIT_BLOCKED_LABEL = msg("Edit blocked files");

export function ReportsPage(): JSX.Element {
  const [{ user }, setFilter] = useState<Record<string, string>>({});
  return (
    <Section title={t("Reports")}>
      <Filters apply={setFilter}>
        <Field label={t("Email address")} name="user" />
      </Filters>
      <Live of={useLive(() => call("ListReports", { user }), [user])}>
        {({ reports, busiest }) => (
          <>
            {reports?.map((report) => <Report key={report.linkId} {...report} />) ?? t("No links have been reported.")}
            <h2>{t("Link traffic")}</h2>
            <Table
              rows={busiest}
              id="email"
              columns={[
                [t("Account"), (each) => each.email],
                [t("Today"), (each) => size(each.todayBytes), "titled"],
                [t("Total"), (each) => size(each.sentBytes), "titled"],
              ]}
            />
          </>
        )}
      </Live>
    </Section>
  );
}

/** Return a function that renders the moderation buttons for a link. */
export function moderationButtons(link: string | undefined, lines: (string | undefined)[]) {
  return (action: string, words: Message, isLoss?: boolean): JSX.Element => {
    const submit = ({ reason, files = "" }: Record<string, string>) => {
      const paths = files.split("\n").map((line) => line.trim()).filter(Boolean);
      return call("HandleReport", { link, action, reason, paths });
    };
    const fields = isLoss && (
      <>
        <ReasonField required />
        {action === "take_down" && <BlockedFiles isChange={words === EDIT_BLOCKED_LABEL} />}
      </>
    );
    const asked = { title: translate(words), lines, fields, isLoss };
    return (
      <ActionButton
        name={translate(words)}
        run={() => confirmAction({ ...asked, button: translate(words), submit })}
      />
    );
  };
}

/** `isChange` means that the link has already been taken down, so this list replaces the currently blocked files. */
function BlockedFiles({ isChange }: { isChange: boolean }): JSX.Element {
  const label = isChange ? t("Block only these files") : t("Block only these files (optional)");
  const help = isChange ? t("Enter one path per line, or / for all files.") : t(
    "Enter one path per line, or leave blank to block the reported files. If the report doesn't name any files, leaving this blank blocks them all.",
  );
  return (
    <>
      <TextArea label={label} name="files" rows={2} placeholder="/kit/login.html" required={isChange} />
      <p class="small">{help}</p>
    </>
  );
}

function Report(report: LinkReport): JSX.Element {
  const { linkId: link, ownerEmail, count = 0, isOpen, isTakenDown, areLinksSuspended } = report;
  const name = withoutMarks(report.name ?? "");
  const paths = report.paths?.map((path) => path === "/" ? t("entire link") : withoutMarks(path));
  const reported = paths && t("Reported: {paths}", { paths: paths.join(", ") });
  const button = moderationButtons(link, [name, ownerEmail, reported]);
  const review = async () => {
    const { url } = await call("HandleReport", { link, action: "review" });
    showInfoDialog(name, <a class="button main" href={url} target="_blank">{t("Open link (files may be harmful)")}</a>);
  };
  return (
    <section class="stack near report">
      <h2>{name}</h2>
      <p class="small">
        {ownerEmail} · {formatTimestamp(report.reportedAt)} · {t("Reports: {count}", { count })}{" "}
        {isOpen && <Badge of={[t("open"), "warn"]} />} {isTakenDown && <Badge of={[t("taken down"), "bad"]} />}{" "}
        {areLinksSuspended && <Badge of={[t("all links suspended"), "bad"]} />}
      </p>
      {reported && <p class="small">{reported}</p>}
      <TruncatedList names={report.notes} />
      <p class="buttons">
        {count > 0 && (isOpen || isTakenDown || areLinksSuspended) && <ActionButton name={t("Review")} run={review} />}
        {isOpen && button("dismiss", inContext("close an abuse report", "Dismiss"))}
        {isTakenDown ? button("restore", msg("Undo takedown")) : button("take_down", msg("Take down"), true)}
        {isTakenDown && button("take_down", EDIT_BLOCKED_LABEL, true)}
        {areLinksSuspended
          ? button("resume", msg("Reactivate links"))
          : button("suspend", msg("Suspend all links"), true)}
      </p>
    </section>
  );
}
