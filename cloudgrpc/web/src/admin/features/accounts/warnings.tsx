/** Warnings that several of the account dialogs show. */
import type { JSX } from "preact";
import { day } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { UserInfo } from "../../../lib/rpc_types.ts";
import { Icon } from "../../../ui/parts.tsx";

export function ClosingWarning({ user }: { user: UserInfo }): JSX.Element | null {
  if (!user.closesAt) return null;
  return (
    <div class="note warn">
      <Icon name="warning" />
      <p>
        {t("The owner closed this account. Unless it's reopened, its files will be permanently deleted on {date}.", {
          date: day(user.closesAt),
        })}
      </p>
    </div>
  );
}

export function ListWarning({ title, lines }: { title: string; lines: string[] }): JSX.Element | null {
  if (!lines.length) return null;
  return (
    <div class="note warn">
      <Icon name="warning" />
      <div class="stack near">
        <b>{title}</b>
        <ul>{lines.map((line, index) => <li key={index}>{line}</li>)}</ul>
      </div>
    </div>
  );
}
