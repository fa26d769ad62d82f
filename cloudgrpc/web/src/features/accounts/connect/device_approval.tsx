/** The page that an app opens in the browser to ask whether the device may access the user's files. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call, isError } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { shortDate } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { account } from "../../../lib/session.ts";
import { Empty, Shown } from "../../../ui/loading_states.tsx";
import { useAsyncAction } from "../../../ui/forms.ts";
import { Link } from "../../../ui/link.tsx";
import { FieldError, Icon } from "../../../ui/parts.tsx";
import { AutoFreeOffer } from "../storage/free_up_storage.tsx";
import { PhoneWarnings } from "./phone_cautions.tsx";

const PHONE_NAME = /Android|iOS|iPhone|iPad/;

export function Allow({ token }: { token: string }): JSX.Element {
  const asked = useLoaded(() => call("AuthService/GetDeviceRequest", { token }), token);
  const [isAllowed, setAllowed] = useState(false);
  const work = useAsyncAction();
  const allow = () =>
    work.run(async () => {
      await call("AuthService/AllowDevice", { token });
      setAllowed(true);
    });
  if (isError(asked.error, "device_link_ended")) {
    return (
      <Empty icon="clock">
        <h1>{errorText(asked.error)}</h1>
        <p>{t("Go back to the app and sign in again.")}</p>
      </Empty>
    );
  }
  if (isAllowed) {
    return (
      <div role="status">
        <Empty icon="check">
          <h1>{t("Device allowed")}</h1>
          <p>{t("You can now go back to the app. To sign this device out at any time, go to Account.")}</p>
          <Link class="button" href="/account">{t("Devices")}</Link>
        </Empty>
        {PHONE_NAME.test(asked.data?.name ?? "") && (
          <PhoneWarnings name={asked.data?.name ?? ""} isHomeOnly={!isSecureContext} />
        )}
        <AutoFreeOffer />
      </div>
    );
  }
  return (
    <Shown of={asked}>
      {({ name = "", peer = "", askedAt, isSamePeer }) => (
        <section>
          <h1 class="title">{t("Allow this device?")}</h1>
          <ul class="items devices">
            <li>
              <Icon name={PHONE_NAME.test(name) ? "phone" : "laptop"} />
              <div>
                <b>
                  <bdi>{withoutMarks(name)}</bdi>
                </b>
                <small class="mail">{[shortDate(askedAt), withoutMarks(peer)].filter(Boolean).join(" · ")}</small>
              </div>
            </li>
          </ul>
          <p class="address">
            {t("The device will be able to view, edit, delete and share all files in your account ({mail}).", {
              mail: account.value?.email ?? "",
            })}
          </p>
          <div class="note warn">
            <Icon name="warning" />
            <p>
              <b>
                {t(
                  "If someone sent you this link, choose Deny. Allowing the device would give them access to your files.",
                )}
              </b>{" "}
              {t("Only allow this device if you've just started signing in to the app yourself.")}
              {!isSamePeer && ` ${t("The device is on a different network from this browser.")}`}
            </p>
          </div>
          <FieldError id="allow-error" error={work.error} />
          <div class="buttons">
            <Link class="button" href="/">{t("Deny")}</Link>
            <button type="button" class="button main" aria-disabled={work.isBusy} onClick={allow}>{t("Allow")}</button>
          </div>
        </section>
      )}
    </Shown>
  );
}
