/** The public links of all accounts. Admins can't see the links' URLs. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { size } from "../../../lib/format.ts";
import { type Message, msg, t, translate } from "../../../lib/language.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import type { EndLinksRequest, LinkInfo } from "../../../lib/rpc_types.ts";
import { call } from "../../lib/api.ts";
import { formatCount, formatTimestamp } from "../../lib/texts.ts";
import { Field, Filters } from "../../ui/fields.tsx";
import { Badge, PagedList, Section, Table } from "../../ui/parts.tsx";
import { ActionButton, confirmAction } from "../../ui/confirmations.tsx";
import { moderationButtons } from "./reports.tsx";

const STATES: Record<string, [Message, string]> = {
  active: [msg("active"), "ok"],
  expired: [msg("expired"), ""],
  used_up: [msg("limit reached"), ""],
  trashed: [msg("in the trash"), ""],
  suspended: [msg("suspended"), "bad"],
  taken_down: [msg("taken down"), "bad"],
  all_suspended: [msg("all links suspended"), "bad"],
  blocked: [msg("blocked"), "bad"],
};

export function LinksPage(): JSX.Element {
  const [filter, setFilter] = useState({});
  return (
    <Section title={t("Public links")}>
      <Filters apply={setFilter}>
        <Field label={t("Reported link URL")} name="link" />
        <Field label={t("Email address")} name="user" />
      </Filters>
      <LinkList {...filter} />
    </Section>
  );
}

export function LinkList({ user, link }: EndLinksRequest): JSX.Element {
  return (
    <PagedList
      filter={[user, link]}
      read={(pageToken) => call("ListAllLinks", { user, link, pageToken, pageSize: 50 })}
    >
      {({ links }) => (
        <>
          <Table
            rows={links}
            id="linkId"
            columns={[
              [t("Name"), (each) => (
                <>
                  {linkName(each)}
                  <small class="mail">{each.ownerEmail}</small>
                </>
              )],
              [t("Status"), ({ state }) => <Badge of={[translate(STATES[state!][0]), STATES[state!][1]]} />],
              [t("Expires"), (each) => formatTimestamp(each.until), "titled"],
              [t("Downloads"), (each) => formatCount(each.downloads), "titled"],
              [t("Traffic"), (each) => size(each.sentBytes), "titled"],
              [t("Uploads"), (each) => formatCount(each.uploads), "titled"],
              ["", (each) => (
                <>
                  {each.state !== "taken_down" &&
                    moderationButtons(each.linkId, [linkName(each), each.ownerEmail])(
                      "take_down",
                      msg("Take down"),
                      true,
                    )}
                  <ActionButton
                    class="plain"
                    name={t("Disable link")}
                    run={() => disableLinks({ link: each.linkId }, `${linkName(each)} · ${each.ownerEmail}`)}
                  />
                </>
              ), "num"],
            ]}
          />
          {links && user && !link && (
            <p>
              <ActionButton name={t("Disable all links for this account")} run={() => disableLinks({ user }, user)} />
            </p>
          )}
        </>
      )}
    </PagedList>
  );
}

function linkName(link: LinkInfo): string {
  return withoutMarks(link.path ?? link.name ?? "");
}

function disableLinks(request: EndLinksRequest, what: string): Promise<unknown> {
  return confirmAction({
    title: t(request.link ? "Permanently disable this link?" : "Permanently disable all links for this account?"),
    lines: [what],
    button: t(request.link ? "Disable link" : "Disable all links"),
    isLoss: true,
    submit: () => call("EndLinks", request),
  });
}
