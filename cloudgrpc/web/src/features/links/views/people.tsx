/** Invite people to a file or folder, and list those who have access. */
import type { JSX, TargetedKeyboardEvent } from "preact";
import { useState } from "preact/hooks";
import { type Answers, call, paginate } from "../../../lib/api.ts";
import { sortByName } from "../../../lib/collation.ts";
import { formatList, shortDateTime } from "../../../lib/format.ts";
import { plural, t } from "../../../lib/language.ts";
import { type Loaded, useLoaded } from "../../../lib/loading.ts";
import type { HouseholdMember, ShareEntry } from "../../../lib/rpc_types.ts";
import { NO_EMAIL_SUFFIX, startupData } from "../../../lib/session.ts";
import { Shown } from "../../../ui/loading_states.tsx";
import { submitHandler, useAsyncAction } from "../../../ui/forms.ts";
import { End, Option } from "../../../ui/options.tsx";
import { FieldError, Icon } from "../../../ui/parts.tsx";

/** Return a file's shares, or all shares if `fileId` is "". */
export async function fetchShares(fileId: string): Promise<ShareEntry[]> {
  const rows: ShareEntry[] = [];
  for await (const page of paginate((pageToken) => call("SharingService/ListShares", { fileId, pageToken }))) {
    rows.push(...page.shares ?? []);
  }
  return sortByName(rows, ({ sharedWithEmail }) => sharedWithEmail);
}

/** Return the other users of a home server. */
async function fetchHousehold(): Promise<HouseholdMember[]> {
  if (!startupData.isAtHome) return [];
  const { members = [] } = await call("AuthService/ListHousehold", {});
  return sortByName(members, ({ fullName }) => fullName);
}

type Report = Answers["SharingService/ShareWithList"];

const MAX_LINES = 6;

interface Props {
  fileId: string;
  shares: Loaded<ShareEntry[]>;
}

export function InviteForm({ fileId, shares }: Props): JSX.Element {
  const work = useAsyncAction();
  const [addresses, setAddresses] = useState("");
  const [report, setReport] = useState<Report>({});
  const [until, setUntil] = useState("");
  const { data: members = [] } = useLoaded(fetchHousehold);
  // Don't suggest anyone until the shares have loaded, because sharing again would overwrite the existing share's
  // settings.
  const offered = members.filter(({ email }) => shares.data?.every((share) => share.sharedWithEmail !== email));
  const add = ({ email }: HouseholdMember) =>
    work.run(async () => {
      setReport(await call("SharingService/ShareWithList", { fileId, addresses: email, notify: true }));
      await shares.reload();
    });
  const invite = ({ permission }: Record<string, string>) =>
    work.run(async () => {
      setReport({});
      const done = await call("SharingService/ShareWithList", { fileId, addresses, permission, until, notify: true });
      setReport(done);
      setAddresses(done.notUnderstood?.join("\n") ?? "");
      await shares.reload();
    });
  return (
    <div class="stack near people">
      {offered.length > 0 && (
        <div class="buttons">
          {offered.map((member) => (
            <button
              key={member.email}
              type="button"
              class="button"
              aria-label={t("Share with {name}", { name: formatMember(member) })}
              aria-disabled={work.isBusy}
              onClick={() => add(member)}
            >
              <Icon name="plus" />
              {formatMember(member)}
            </button>
          ))}
        </div>
      )}
      <form class="stack near" onSubmit={submitHandler(invite)}>
        <div class="joined">
          <textarea
            class="input"
            required
            rows={Math.min(MAX_LINES, addresses.split("\n").length)}
            inputMode="email"
            autocapitalize="off"
            spellcheck={false}
            value={addresses}
            onInput={({ currentTarget }) => setAddresses(currentTarget.value)}
            onKeyDown={submitOnEnter}
            aria-label={t("Email addresses")}
            placeholder={t(startupData.hasNoCodes ? "Username or email" : "One or more emails")}
          />
          <button type="submit" class="button main" aria-disabled={work.isBusy}>{t("Invite")}</button>
        </div>
        <InviteResult {...report} />
        {addresses && (
          <div class="options">
            {/* Translators: This is the permission. The choices are “can view” and “can edit”. */}
            <Option label={t("Access")}>
              {(id) => (
                <select class="input" id={id} name="permission">
                  <PermissionOptions />
                </select>
              )}
            </Option>
            <End until={until} choose={setUntil} />
            <p class="hint">
              {t(
                startupData.hasNoCodes
                  ? "No email will be sent. People you invite will find this item in Shared. New users need a sign-in link from the admin."
                  : "Each person will get an email and can sign in with that address.",
              )}
            </p>
          </div>
        )}
        <FieldError id="people-error" error={work.error} />
      </form>
    </div>
  );
}

export function PeopleList({ fileId, shares }: Props): JSX.Element {
  const work = useAsyncAction();
  const change = ({ shareToken, sharedWithEmail: shareWithEmail, until }: ShareEntry, permission: string) =>
    work.run(async () => {
      if (permission) await call("FileService/ShareFile", { fileId, shareWithEmail, permission, until });
      else await call("SharingService/UnshareFile", { shareToken });
      await shares.reload();
    });
  return (
    <div class="people">
      {!!work.error && <FieldError id="access-error" error={work.error} />}
      <Shown of={shares}>
        {(rows) => (
          <ul class="items">
            {rows.map((share) => (
              <li key={share.shareToken}>
                <Icon name="person" />
                <div>
                  <b>
                    {startupData.hasNoCodes
                      ? share.sharedWithEmail?.replace(NO_EMAIL_SUFFIX, "")
                      : share.sharedWithEmail}
                  </b>
                  {share.until && <small>{t("until {day}", { day: shortDateTime(new Date(share.until)) })}</small>}
                </div>
                <select
                  class="input role"
                  value={share.permission}
                  aria-label={`${t("Access")}: ${share.sharedWithEmail}`}
                  onChange={({ currentTarget }) => change(share, currentTarget.value)}
                >
                  <PermissionOptions />
                  <option value="">{t("remove")}</option>
                </select>
              </li>
            ))}
          </ul>
        )}
      </Shown>
    </div>
  );
}

/** Anyone can choose any name, so the label includes the username or email address unless it matches the name. */
function formatMember({ email = "", fullName = "" }: HouseholdMember): string {
  const userName = email.replace(NO_EMAIL_SUFFIX, "");
  return userName === fullName.toLowerCase() ? fullName : `${fullName} (${userName})`;
}

function submitOnEnter(event: TargetedKeyboardEvent<HTMLTextAreaElement>): void {
  if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
  event.preventDefault();
  event.currentTarget.form?.requestSubmit();
}

function InviteResult({ sharedWith, notUnderstood, notMailed }: Report): JSX.Element {
  const lines = [
    notUnderstood &&
    t("These entries weren't recognised, so they've been left for you to correct: {text}", {
      text: notUnderstood.slice(0, MAX_LINES).join(" · ") + (notUnderstood.length > MAX_LINES ? " …" : ""),
    }),
    notMailed &&
    t("You've reached today's email limit. These people won't get an email, so let them know yourself: {who}", {
      who: formatList(notMailed),
    }),
  ];
  return (
    <div class="outcome stack near" role="status">
      {sharedWith && <p>{t(plural("Shared with {n} person.", "Shared with {n} people."), { n: sharedWith.length })}</p>}
      {lines.map((line) =>
        line && (
          <div key={line} class="note warn">
            <Icon name="warning" />
            <p>{line}</p>
          </div>
        )
      )}
    </div>
  );
}

function PermissionOptions(): JSX.Element {
  return (
    <>
      <option value="read">{t("can view")}</option>
      <option value="write">{t("can edit")}</option>
    </>
  );
}
