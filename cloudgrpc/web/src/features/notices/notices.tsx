/** The list of notices, the choice of mails and SMS, and the page behind a mail's link that stops mails about shares. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../lib/api.ts";
import { when } from "../../lib/format.ts";
import { language } from "../../lib/language.ts";
import { useLoaded } from "../../lib/loading.ts";
import { withoutMarks } from "../../lib/marks.ts";
import type { NoticeEntry } from "../../lib/rpc_types.ts";
import { Shown } from "../../ui/answers.tsx";
import { useWork } from "../../ui/forms.ts";
import { Link } from "../../ui/link.tsx";
import { FieldError } from "../../ui/parts.tsx";
import { announcement, unread } from "./bell.tsx";
import { t } from "./words.ts";

export function NoticesPage(): JSX.Element {
  const loaded = useLoaded(async () => {
    const list = await call("HistoryService/ListNotices", { language: language.value });
    const numbers = (list.notices ?? []).filter((one) => !one.isRead).map((one) => one.number ?? 0);
    if (numbers.length) call("HistoryService/ReadNotices", { numbers }).then(() => unread.value = 0, () => {});
    announcement.value = undefined;
    return list;
  }, language.value);
  return (
    <div class="column notices">
      <h1 class="title">{t("Notices")}</h1>
      <Shown of={loaded}>
        {({ notices, mailToken, wantsShareMails, wantsSms, smsPhone }) => (
          <section>
            <div>
              <Choice
                label={t("Mail me about shares")}
                isOn={!!wantsShareMails}
                save={(enabled) => call("HistoryService/SetShareMails", { mailToken, enabled })}
              />
              {smsPhone && (
                <Choice
                  label={t("Send an SMS to {phone} if my storage ends or is full, or files will be deleted", {
                    phone: `+${smsPhone}`,
                  })}
                  isOn={!!wantsSms}
                  save={(wantsSms) => call("HistoryService/SetNoticeChoices", { wantsSms })}
                />
              )}
            </div>
            {notices
              ? <ul class="items">{notices.map((one) => <Row key={one.number} {...one} />)}</ul>
              : <p class="hint">{t("Receipts, reminders and warnings appear here.")}</p>}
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
        <small>{when(createdAt)} {!isRead && <span class="badge warn">{t("New")}</span>}</small>
      </Link>
    </li>
  );
}

function Choice(
  { label, isOn, save }: { label: string; isOn: boolean; save: (isOn: boolean) => Promise<unknown> },
): JSX.Element {
  const [isChecked, setChecked] = useState(isOn);
  const work = useWork();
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

/** It needs no account. Only the button acts, because mail scanners open links. */
export function StopMailsPage(): JSX.Element {
  const [isStopped, setStopped] = useState(false);
  const work = useWork();
  const change = () =>
    work.run(async () => {
      await call("HistoryService/SetShareMails", { mailToken: location.hash.slice(1), enabled: isStopped });
      setStopped(!isStopped);
    });
  return (
    <section class="stack">
      <h1 class="title">{t("Mails about shares")}</h1>
      <p role="status">
        {isStopped ? t("You get no more mails about shares.") : t("Sign-in codes, receipts and warnings still arrive.")}
      </p>
      <div class="buttons">
        <button type="button" class={isStopped ? "button" : "button main"} onClick={change}>
          {isStopped ? t("Mail me about shares") : t("Stop these mails")}
        </button>
      </div>
      <FieldError id="stop-error" error={work.error} />
    </section>
  );
}
