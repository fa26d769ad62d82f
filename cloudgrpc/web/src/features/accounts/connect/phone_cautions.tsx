/** Warnings that users should read before relying on the Nextcloud app on their phone. */
import type { JSX } from "preact";
import { t } from "../../../lib/language.ts";
import { startupData } from "../../../lib/session.ts";
import { Link } from "../../../ui/link.tsx";
import { Icon } from "../../../ui/parts.tsx";

/** `name` is the name of the phone or its operating system. `isHomeOnly`: the app's address only works at home. */
export function PhoneWarnings({ name, isHomeOnly }: { name: string; isHomeOnly: boolean }): JSX.Element {
  const maySkipPhotos = name.includes("Android") && isHomeOnly;
  const isApple = /iOS|iPhone|iPad/.test(name);
  return (
    <>
      {isApple && (
        <div class="note warn">
          <Icon name="warning" />
          <p>
            {t(
              "In the app's settings, go to Advanced and turn off “Most Compatible”. Otherwise, your HEIC and RAW photos will be uploaded as JPEG copies.",
            )} {t("Don't close the app by swiping it away, or uploads will stop until you reopen it.")}
          </p>
        </div>
      )}
      {maySkipPhotos && (
        <div class="note warn">
          <Icon name="warning" />
          <p>
            {t(
              "The app may permanently skip photos that you take away from home. Set the app to upload only while charging, and charge your phone at home. Once a month, use this link to upload any photos it missed:",
            )} <Link href="/backup">{t("Back up this phone")}</Link>
          </p>
        </div>
      )}
      <div class="note warn">
        <Icon name="warning" />
        <p>
          {t(
            "Set the app to keep your original photos. The app can delete them after uploading, but unlike “Free up my phone”, it doesn't check that they're safely backed up.",
          )}
        </p>
      </div>
      <div class="note">
        <Icon name="bell" />
        <p>
          {t(
            startupData.hasNoCodes
              ? "The app only shows notifications while it's open. Open it regularly to check that your backup is running."
              : "The app only shows notifications while it's open. We'll email you if your backup stops.",
          )}
        </p>
      </div>
    </>
  );
}
