/** The notifications button with its unread count. It also sends the user's language and time zone to the gateway. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { call } from "../../lib/api.ts";
import { language, t } from "../../lib/language.ts";
import { account } from "../../lib/session.ts";
import { Link } from "../../ui/link.tsx";
import { Icon } from "../../ui/parts.tsx";

export const unreadCount = signal(0);
export const announcement = signal<string | undefined>(undefined);

async function refreshNotifications(): Promise<void> {
  const known = await call("HistoryService/ListNotices", { countOnly: true, language: language.value }, {
    isPatient: false,
  });
  unreadCount.value = known.unread ?? 0;
  announcement.value = known.announcement;
  const here = { language: language.value, timeZone: new Intl.DateTimeFormat().resolvedOptions().timeZone };
  if (known.language !== here.language || known.timeZone !== here.timeZone) {
    await call("HistoryService/SetNoticeChoices", here);
  }
}

export function NotificationsButton(): JSX.Element {
  useEffect(() => void (account.value && refreshNotifications().catch(() => {})), [account.value, language.value]);
  const name = t("Notifications");
  return (
    <Link
      class="button plain bell"
      href="/notices"
      title={name}
      aria-label={`${name} ${unreadCount.value || ""}`.trim()}
    >
      <Icon name="bell" />
      {!!unreadCount.value && <b>{unreadCount.value}</b>}
    </Link>
  );
}
