/** The public links of all accounts. Admins can't see the links' URLs. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { size } from "../../../lib/format.ts";
import { type Message, msg, t, translate } from "../../../lib/language.ts";
import { withoutMarks } from "../../../lib/marks.ts";
import type { EndLinksRequest, LinkInfo } from "../../../lib/rpc_types.ts";
import { call } from "../../lib/api.ts";
import { count, dated } from "../../lib/texts.ts";
import { Field, Filters } from "../../ui/fields.tsx";
import { Badge, Paged, Table, Titled } from "../../ui/parts.tsx";
import { ActionButton, question } from "../../ui/questions.tsx";
import { decisions } from "./reports.tsx";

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
    <Titled title={t("Public links")}>
      <Filters apply={setFilter}>
        <Field label={t("Reported link URL")} name="link" />
        <Field label={t("Email address")} name="user" />
      </Filters>
      <LinkList {...filter} />
    </Titled>
  );
}

export function LinkList({ user, link }: EndLinksRequest): JSX.Element {
  return (
    <Paged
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
                  {nameOf(each)}
                  <small class="mail">{each.ownerEmail}</small>
                </>
              )],
              [t("Status"), ({ state }) => <Badge of={[translate(STATES[state!][0]), STATES[state!][1]]} />],
              [t("Expires"), (each) => dated(each.until), "titled"],
              [t("Downloads"), (each) => count(each.downloads), "titled"],
              [t("Traffic"), (each) => size(each.sentBytes), "titled"],
              [t("Uploads"), (each) => count(each.uploads), "titled"],
              ["", (each) => (
                <>
                  {each.state !== "taken_down" &&
                    decisions(each.linkId, [nameOf(each), each.ownerEmail])("take_down", msg("Take down"), true)}
                  <ActionButton
                    class="plain"
                    name={t("Disable link")}
                    run={() => end({ link: each.linkId }, `${nameOf(each)} · ${each.ownerEmail}`)}
                  />
                </>
              ), "num"],
            ]}
          />
          {links && user && !link && (
            <p>
              <ActionButton name={t("Disable all links for this account")} run={() => end({ user }, user)} />
            </p>
          )}
        </>
      )}
    </Paged>
  );
}

function nameOf(link: LinkInfo): string {
  return withoutMarks(link.path ?? link.name ?? "");
}

function end(request: EndLinksRequest, what: string): Promise<unknown> {
  return question({
    title: t(request.link ? "Permanently disable this link?" : "Permanently disable all links for this account?"),
    lines: [what],
    button: t(request.link ? "Disable link" : "Disable all links"),
    isLoss: true,
    submit: () => call("EndLinks", request),
  });
}
