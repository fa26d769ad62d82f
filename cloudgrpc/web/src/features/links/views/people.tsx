/** The people with whom a file is shared. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call, pages } from "../../../lib/api.ts";
import { byName } from "../../../lib/collation.ts";
import { moment } from "../../../lib/format.ts";
import { useLoaded } from "../../../lib/loading.ts";
import type { ShareEntry } from "../../../lib/rpc_types.ts";
import { Shown } from "../../../ui/answers.tsx";
import { submitted, useWork } from "../../../ui/forms.ts";
import { End, Option } from "../../../ui/options.tsx";
import { FieldError, Icon } from "../../../ui/parts.tsx";
import { t } from "./words.ts";

/** Return the shares of a file, or all for "". */
export async function sharesOf(fileId: string): Promise<ShareEntry[]> {
  const rows: ShareEntry[] = [];
  for await (const page of pages((pageToken) => call("SharingService/ListShares", { fileId, pageToken }))) {
    rows.push(...page.shares ?? []);
  }
  return byName(rows, ({ sharedWithEmail }) => sharedWithEmail);
}

export function People({ fileId }: { fileId: string }): JSX.Element {
  const [shares, work] = [useLoaded(() => sharesOf(fileId)), useWork()];
  const [email, setEmail] = useState("");
  const [until, setUntil] = useState("");
  const invite = ({ permission }: Record<string, string>) =>
    work.run(async () => {
      await call("FileService/ShareFile", { fileId, shareWithEmail: email, permission, until, notify: true });
      setEmail("");
      await shares.reload();
    });
  const change = ({ shareToken, sharedWithEmail: shareWithEmail, until }: ShareEntry, permission: string) =>
    work.run(async () => {
      if (permission) await call("FileService/ShareFile", { fileId, shareWithEmail, permission, until });
      else await call("SharingService/UnshareFile", { shareToken });
      await shares.reload();
    });
  return (
    <section class="stack near people">
      <h3>{t("People")}</h3>
      <form class="stack near" onSubmit={submitted(invite)}>
        <div class="joined">
          <input
            class="input"
            type="email"
            required
            value={email}
            onInput={({ currentTarget }) => setEmail(currentTarget.value)}
            aria-label={t("E-mail address")}
            placeholder={t("E-mail address")}
          />
          <button type="submit" class="button" aria-disabled={work.isBusy}>{t("Invite")}</button>
        </div>
        {email && (
          <div class="options">
            <Option label={t("May")}>
              {(id) => (
                <select class="input" id={id} name="permission">
                  <Permissions />
                </select>
              )}
            </Option>
            <End until={until} choose={setUntil} />
            <p class="hint">{t("They get a mail, and sign in with this address.")}</p>
          </div>
        )}
        <FieldError id="people-error" error={work.error} />
      </form>
      <Shown of={shares}>
        {(rows) => (
          <ul class="items">
            {rows.map((share) => (
              <li key={share.shareToken}>
                <Icon name="person" />
                <div>
                  <b>{share.sharedWithEmail}</b>
                  {share.until && <small>{t("until {day}", { day: moment(new Date(share.until)) })}</small>}
                </div>
                <select
                  class="input role"
                  value={share.permission}
                  aria-label={`${t("May")}: ${share.sharedWithEmail}`}
                  onChange={({ currentTarget }) => change(share, currentTarget.value)}
                >
                  <Permissions />
                  <option value="">{t("remove")}</option>
                </select>
              </li>
            ))}
          </ul>
        )}
      </Shown>
    </section>
  );
}

function Permissions(): JSX.Element {
  return (
    <>
      <option value="read">{t("can read")}</option>
      <option value="write">{t("can change")}</option>
    </>
  );
}
