/** What a person must know about Nextcloud's app before she relies on it on her phone. */
import type { JSX } from "preact";
import { t } from "../../../lib/language.ts";
import { start } from "../../../lib/session.ts";
import { Link } from "../../../ui/link.tsx";
import { Icon } from "../../../ui/parts.tsx";

/** `name`: of the phone or its system. */
export function PhoneCautions({ name }: { name: string }): JSX.Element {
  // The app keeps the address at which it was connected, and only an address at home has plain HTTP.
  const maySkipPhotos = name.includes("Android") && !isSecureContext;
  const isApple = /iOS|iPhone|iPad/.test(name);
  return (
    <>
      {isApple && (
        <div class="note warn">
          <Icon name="warning" />
          <p>
            {t(
              "Turn off “Most Compatible” in the app’s settings, under Advanced. Otherwise it uploads your HEIC and RAW photos as JPEG copies.",
            )} {t("Don’t swipe the app away: it stops uploading until you open it again.")}
          </p>
        </div>
      )}
      {maySkipPhotos && (
        <div class="note warn">
          <Icon name="warning" />
          <p>
            {t(
              "The app can permanently skip photos that you take away from home. Let it upload only while charging, and charge at home. Once a month, send the missing ones with:",
            )} <Link href="/backup">{t("Back up this phone")}</Link>
          </p>
        </div>
      )}
      <div class="note warn">
        <Icon name="warning" />
        <p>
          {t(
            "Let the app keep your originals. It can delete them after the upload, without the checks of “Free up my phone”.",
          )}
        </p>
      </div>
      <div class="note">
        <Icon name="bell" />
        <p>
          {t(
            start.hasNoCodes
              ? "The app shows notices only when you open it. Open it now and then, to see whether the backup runs."
              : "The app shows notices only when you open it. If your backup stops, you get an e-mail.",
          )}
        </p>
      </div>
    </>
  );
}
