/** The QR code for signing in on a phone. It contains an access key, so it's only generated on request. */
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { call } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";
import { account } from "../../../lib/session.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { useAsyncAction } from "../../../ui/forms.ts";
import { FieldError, Icon } from "../../../ui/parts.tsx";
import { loadQrEncoder, QrCode, type Squares } from "../../../ui/qr_code.tsx";
import { AutoFreeOffer } from "../storage/free_up_storage.tsx";

const POLL_MS = 3000;

interface Code {
  keyId: string;
  squares: Squares;
  /** A link that opens the app on the current phone. */
  link: string;
}

async function createCode(name: string, server: string): Promise<Code> {
  const { qrPath } = await loadQrEncoder();
  const { key, info } = await call("AuthService/AddAccessKey", { options: { name, forDevice: true } });
  // The iOS app expects the fields in this order. We use the user ID because the Android app would read a + in an email
  // address as a space.
  const link = `nc://login/user:${account.value?.userId}&password:${key}&server:${server}`;
  return { keyId: info?.keyId ?? "", link, squares: qrPath(link) };
}

/** `name` is the name to show in the account's list of devices. */
export function PhoneCode({ name, server }: { name: string; server: string }): JSX.Element {
  const [code, setCode] = useState<Code | undefined>(undefined);
  const [isUsed, setUsed] = useState(false);
  const work = useAsyncAction();
  const listed =
    useLoaded(async () => code && await call("AuthService/ListAccessKeys", {}), code, { pollMs: code ? POLL_MS : 0 })
      .data;
  useEffect(() => {
    const key = listed?.keys?.find(({ keyId }) => keyId === code?.keyId);
    if (!listed || (key && !key.lastUsedAt)) return;
    setUsed(!!key);
    setCode(undefined);
  }, [listed]);
  if (isUsed) {
    return (
      <>
        <div class="note" role="status">
          <Icon name="check" />
          <p>{t("Your phone is connected.")}</p>
        </div>
        <AutoFreeOffer />
      </>
    );
  }
  if (!code) {
    return (
      <div class="buttons">
        <button
          type="button"
          class="button"
          aria-disabled={work.isBusy}
          onClick={() => work.run(async () => setCode(await createCode(name, server)))}
        >
          {t("Show QR code")}
        </button>
        <FieldError id="qr-error" error={work.error} />
      </div>
    );
  }
  return (
    <>
      <QrCode squares={code.squares} label={t("QR code")} />
      <p class="hint">
        {t("Anyone who scans this code can access your files. It expires in 30 minutes if it isn't used.")}
      </p>
      {navigator.userAgent.includes("Android") && <a href={code.link}>{t("Open the app on this phone")}</a>}
    </>
  );
}
