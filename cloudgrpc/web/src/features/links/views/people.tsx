/** Invite people to a file or folder, and list those who have access. */
import type { JSX, TargetedKeyboardEvent } from "preact";
import { useState } from "preact/hooks";
import { call, type Responses } from "../../../lib/api.ts";
import { sortByName } from "../../../lib/collation.ts";
import { formatList, shortDateTime } from "../../../lib/format.ts";
import { plural, t } from "../../../lib/language.ts";
import { type Loaded, useLoaded } from "../../../lib/loading.ts";
import type { HouseholdMember, ShareEntry } from "../../../lib/rpc_types.ts";
import { startupData } from "../../../lib/session.ts";
import { submitHandler, useAsyncAction } from "../../../ui/forms.ts";
import { End, Option } from "../../../ui/options.tsx";
import { FieldError, Icon, IconButton } from "../../../ui/parts.tsx";
import { formatPerson } from "../../files/index.ts";
import { type Access, confirmRevealingUploads } from "./access.ts";
import { AccessSelect } from "./access_select.tsx";
import { removeFromItem } from "./remove_person.tsx";
import { describeState } from "./summary.ts";

/** Return the other users of a home server. */
async function fetchHousehold(): Promise<HouseholdMember[]> {
  if (!startupData.isAtHome) return [];
  const { members = [] } = await call("AuthService/ListHousehold", {});
  return sortByName(members, ({ fullName }) => fullName);
}

type Report = Responses["SharingService/ShareWithList"];

const MAX_LINES = 6;

interface Props {
  fileId: string;
  access: Loaded<Access>;
}

export function InviteForm({ fileId, access }: Props): JSX.Element {
  const work = useAsyncAction();
  const [addresses, setAddresses] = useState("");
  const [report, setReport] = useState<Report>({});
  const [until, setUntil] = useState("");
  const { data: members = [] } = useLoaded(fetchHousehold);
  // Don't suggest a member, because sharing again would overwrite their share's settings.
  const offered = members.filter(({ email }) => access.data!.shares.every((share) => share.sharedWithEmail !== email));
  const add = ({ email }: HouseholdMember) =>
    work.run(async () => {
      if (!await confirmRevealingUploads(access, "people")) return;
      setReport(await call("SharingService/ShareWithList", { fileId, addresses: email, notify: true }));
      await access.reload();
    });
  const invite = ({ permission }: Record<string, string>) =>
    work.run(async () => {
      if (!await confirmRevealingUploads(access, "people")) return;
      setReport({});
      const done = await call("SharingService/ShareWithList", { fileId, addresses, permission, until, notify: true });
      setReport(done);
      setAddresses(done.notUnderstood?.join("\n") ?? "");
      await access.reload();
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
              aria-label={t("Share with {name}", { name: formatPerson(member) })}
              aria-disabled={work.isBusy}
              onClick={() => add(member)}
            >
              <Icon name="plus" />
              {formatPerson(member)}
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

/** Removing someone can also disable invitation links, which `reloadLinks` then shows. */
export function PeopleList({ fileId, access, reloadLinks }: Props & { reloadLinks?: () => unknown }): JSX.Element {
  const work = useAsyncAction();
  // A toast would be behind the dialog, so Undo is shown here.
  const [last, setLast] = useState<{ text: string; before?: ShareEntry | undefined }>();
  const { shares, audience } = access.data!;
  const grants = new Map(audience?.grants?.map((grant) => [grant.email, grant]));
  const getName = ({ sharedWithEmail: email }: ShareEntry) => formatPerson(grants.get(email) ?? { email });
  const shareAs = ({ sharedWithEmail: shareWithEmail, until }: ShareEntry, permission?: string) =>
    call("FileService/ShareFile", { fileId, shareWithEmail, permission, until });
  const apply = (request: () => Promise<unknown>, outcome?: typeof last) =>
    work.run(async () => {
      await request();
      setLast(outcome);
      await access.reload();
    });
  const change = (share: ShareEntry, permission: string) => {
    const who = getName(share);
    const text = permission === "write" ? t("{who} can now edit.", { who }) : t("{who} can now only view.", { who });
    apply(() => shareAs(share, permission), { text, before: share });
  };
  const remove = (share: ShareEntry) =>
    work.run(async () => {
      const outcome = await removeFromItem(share, getName(share));
      if (outcome) setLast({ text: outcome.text, before: outcome.canUndo ? share : undefined });
      await Promise.all([access.reload(), outcome?.canUndo || reloadLinks?.()]);
    });
  const before = last?.before;
  return (
    <div class="people">
      {!!work.error && <FieldError id="access-error" error={work.error} />}
      <ul class="items">
        {shares.map((share) => (
          <li key={share.shareToken}>
            <Icon name="person" />
            <div>
              <b>
                <bdi>{getName(share)}</bdi>
              </b>
              <small>
                {[
                  grants.get(share.sharedWithEmail)?.kind === "invited" && t("hasn't accepted yet"),
                  share.until && t("until {day}", { day: shortDateTime(new Date(share.until)) }),
                  share.isSuspended && describeState("suspended"),
                ].filter(Boolean).join(" · ")}
              </small>
            </div>
            <span class="member-controls">
              <AccessSelect
                class="input role"
                value={share.permission}
                isBusy={work.isBusy}
                aria-label={`${t("Access")}: ${share.sharedWithEmail}`}
                save={(permission) => change(share, permission)}
              >
                <PermissionOptions />
              </AccessSelect>
              <IconButton
                icon="person-remove"
                name={`${t("Remove")}: ${share.sharedWithEmail}`}
                onClick={() => remove(share)}
              />
            </span>
          </li>
        ))}
      </ul>
      <div class="last-change" role="status">
        {last && (
          <div class="note">
            <p>{last.text}</p>
            {before && (
              <button
                type="button"
                class="button"
                onClick={() => apply(() => shareAs(before, before.permission))}
              >
                {t("Undo")}
              </button>
            )}
          </div>
        )}
      </div>
    </div>
  );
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
