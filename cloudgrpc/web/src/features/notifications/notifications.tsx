/** The notification list, email and SMS preferences, and the unsubscribe page that emails link to. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../lib/api.ts";
import { shortDate } from "../../lib/format.ts";
import { language, t } from "../../lib/language.ts";
import { useFresh } from "../../lib/loading.ts";
import { withoutMarks } from "../../lib/direction_marks.ts";
import type { NoticeEntry } from "../../lib/rpc_types.ts";
import { startupData } from "../../lib/session.ts";
import { Shown } from "../../ui/loading_states.tsx";
import { useAsyncAction } from "../../ui/forms.ts";
import { Link } from "../../ui/link.tsx";
import { FieldError } from "../../ui/parts.tsx";
import { announcement, unreadCount } from "./notification_button.tsx";

export function NoticesPage(): JSX.Element {
  const loaded = useFresh(async () => {
    const list = await call("HistoryService/ListNotices", { language: language.value });
    const numbers = (list.notices ?? []).filter((one) => !one.isRead).map((one) => one.number ?? 0);
    if (numbers.length) call("HistoryService/ReadNotices", { numbers }).then(() => unreadCount.value = 0, () => {});
    announcement.value = undefined;
    return list;
  }, language.value);
  return (
    <div class="column notices">
      <h1 class="title">{t("Notifications")}</h1>
      <Shown of={loaded}>
        {(
          { notices, mailToken, wantsShareMails, announcementMailToken, wantsAnnouncementMails, wantsSms, smsPhone },
        ) => (
          <section>
            <div hidden={startupData.hasNoCodes && !smsPhone}>
              {!startupData.hasNoCodes && (
                <>
                  <PreferenceCheckbox
                    label={t("Email me about shared files")}
                    isOn={!!wantsShareMails}
                    save={(enabled) => call("HistoryService/SetShareMails", { mailToken, enabled })}
                  />
                  <PreferenceCheckbox
                    label={t("Email me announcements")}
                    isOn={!!wantsAnnouncementMails}
                    save={(enabled) =>
                      call("HistoryService/SetShareMails", { mailToken: announcementMailToken, enabled })}
                  />
                </>
              )}
              {smsPhone && (
                <PreferenceCheckbox
                  label={t(
                    "Send an SMS to {phone} when my storage is full or expires, or before my files are deleted",
                    {
                      phone: `+${smsPhone}`,
                    },
                  )}
                  isOn={!!wantsSms}
                  save={(wantsSms) => call("HistoryService/SetNoticeChoices", { wantsSms })}
                />
              )}
            </div>
            {notices
              ? <ul class="items">{notices.map((one) => <Row key={one.number} {...one} />)}</ul>
              : <p class="hint">{t("News, reminders and warnings will appear here.")}</p>}
          </section>
        )}
      </Shown>
    </div>
  );
}

function Row({ subject, line = "", advice, path = "/", createdAt, isRead }: NoticeEntry): JSX.Element {
  return (
    <li>
      <Link href={path}>
        <b>{subject}</b>
        <bdi>{withoutMarks(line)}</bdi>
        <small>{advice}</small>
        <small>{shortDate(createdAt)} {!isRead && <span class="badge new">{t("New")}</span>}</small>
      </Link>
    </li>
  );
}

function PreferenceCheckbox(
  { label, isOn, save }: { label: string; isOn: boolean; save: (isOn: boolean) => Promise<unknown> },
): JSX.Element {
  const [isChecked, setChecked] = useState(isOn);
  const work = useAsyncAction();
  const change = () => work.run(() => save(!isChecked).then(() => setChecked(!isChecked)));
  return (
    <>
      <label class="check">
        <input type="checkbox" checked={isChecked} onChange={change} />
        {label}
      </label>
      {!!work.error && <FieldError id="choice-error" error={work.error} />}
    </>
  );
}

/** Return the text for the topic that a token unsubscribes from. The gateway prefixes each token with its topic. */
function getTopicText(mailToken: string): { title: string; stopped: string; resume: string } {
  if (mailToken.startsWith("announcements-")) {
    return {
      title: t("Announcements"),
      stopped: t(
        "We'll only email you essential announcements, such as new terms. You'll find the rest in your notifications.",
      ),
      resume: t("Email me announcements"),
    };
  }
  return {
    title: t("Sharing emails"),
    stopped: t("You've unsubscribed from sharing emails."),
    resume: t("Email me about shared files"),
  };
}

/** Works without signing in. Nothing changes until the button is pressed, because email scanners open links. */
export function StopMailsPage(): JSX.Element {
  // The link in the email body has the token in its fragment. The link in the email header has it in the query string.
  const mailToken = new URLSearchParams(location.search).get("token") ?? location.hash.slice(1);
  const words = getTopicText(mailToken);
  const [isStopped, setStopped] = useState(false);
  const work = useAsyncAction();
  const change = () =>
    work.run(async () => {
      await call("HistoryService/SetShareMails", { mailToken, enabled: isStopped });
      setStopped(!isStopped);
    });
  return (
    <section class="stack">
      <h1 class="title">{words.title}</h1>
      <p role="status">
        {isStopped ? words.stopped : t("You'll still get important emails, such as sign-in codes and warnings.")}
      </p>
      <div class="buttons">
        <button type="button" class={isStopped ? "button" : "button main"} onClick={change}>
          {isStopped ? words.resume : t("Unsubscribe")}
        </button>
      </div>
      <FieldError id="stop-error" error={work.error} />
    </section>
  );
}
