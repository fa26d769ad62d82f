/** The notifications button with its unread count. It also sends the user's language and time zone to the gateway. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { call, type Responses } from "../../lib/api.ts";
import { language, t } from "../../lib/language.ts";
import { account } from "../../lib/session.ts";
import { Link } from "../../ui/link.tsx";
import { Icon } from "../../ui/parts.tsx";
import { useFresh } from "../../lib/loading.ts";

export const announcement = signal<string | undefined>(undefined);

async function fetchCount(): Promise<Responses["HistoryService/ListNotices"]> {
  if (!account.value) return {};
  const known = await call("HistoryService/ListNotices", { countOnly: true, language: language.value }, {
    isPatient: false,
  });
  const here = { language: language.value, timeZone: new Intl.DateTimeFormat().resolvedOptions().timeZone };
  if (known.language !== here.language || known.timeZone !== here.timeZone) {
    call("HistoryService/SetNoticeChoices", here).catch(() => {});
  }
  return known;
}

export function NotificationsButton(): JSX.Element {
  const key = `${account.value?.userId} ${language.value}`;
  const { data } = useFresh(fetchCount, key, { reloadAfter: ["HistoryService/ReadNotices"] });
  useEffect(() => void (announcement.value = data?.announcement), [data]);
  const name = t("Notifications");
  return (
    <Link
      class="button plain bell"
      href="/notices"
      title={name}
      aria-label={`${name} ${data?.unread || ""}`.trim()}
    >
      <Icon name="bell" />
      {!!data?.unread && <b>{data?.unread}</b>}
    </Link>
  );
}
