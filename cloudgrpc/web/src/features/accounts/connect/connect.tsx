/**
 * The "Connect a device" page, with instructions for each platform. If the URL contains a token, it shows the app's
 * access request instead.
 */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { t } from "../../../lib/language.ts";
import { address } from "../../../lib/router.ts";
import { startupData } from "../../../lib/session.ts";
import { Empty } from "../../../ui/loading_states.tsx";
import { siteName } from "../../../ui/brand.tsx";
import { Option } from "../../../ui/options.tsx";
import { Copyable } from "../../../ui/copyable.tsx";
import { Allow } from "./device_approval.tsx";
import { PhoneWarnings } from "./phone_cautions.tsx";
import { PhoneCode } from "./phone_code.tsx";

interface System {
  agent: RegExp;
  sources: Record<string, string>;
  isPhone?: boolean;
}

const DESKTOP_SOURCES = { "nextcloud.com": "https://nextcloud.com/install/" };
/** Order matters: Android's user agent also contains "Linux". */
const SYSTEMS: Record<string, System> = {
  Android: {
    agent: /Android/,
    sources: {
      "Google Play": "https://play.google.com/store/apps/details?id=com.nextcloud.client",
      "F-Droid": "https://f-droid.org/packages/com.nextcloud.client/",
    },
    isPhone: true,
  },
  iOS: {
    agent: /iPhone|iPad/,
    sources: { "App Store": "https://apps.apple.com/app/nextcloud/id1125420102" },
    isPhone: true,
  },
  Windows: { agent: /Windows/, sources: DESKTOP_SOURCES },
  macOS: { agent: /Macintosh/, sources: DESKTOP_SOURCES },
  Linux: { agent: /Linux|X11/, sources: DESKTOP_SOURCES },
};

export function ConnectPage(): JSX.Element {
  const [token] = address.value.parts;
  return (
    <div class="column">
      {!startupData.appColor
        ? (
          <Empty icon="info">
            <h1>{t("This server doesn't support apps.")}</h1>
          </Empty>
        )
        : token
        ? <Allow token={token} />
        : <SetupSteps />}
    </div>
  );
}

function SetupSteps(): JSX.Element {
  const names = Object.keys(SYSTEMS);
  const [name, setName] = useState(names.find((one) => SYSTEMS[one].agent.test(navigator.userAgent)) ?? names[0]);
  const { sources, isPhone } = SYSTEMS[name];
  // An app keeps its first address, and a phone leaves the house.
  const server = (isPhone && startupData.remoteUrl) || location.origin;
  return (
    <section class="connecting">
      <div>
        <h1 class="title">{t("Connect a device")}</h1>
        <svg class="app-color" aria-hidden="true">
          <rect width="100%" height="100%" fill={startupData.appColor} />
        </svg>
        <p>{t("Sync a folder on your computer with {site}, or back up your phone.", { site: siteName })}</p>
      </div>
      <div class="options">
        <Option label={t("Platform")}>
          {(id) => (
            <select class="input" id={id} value={name} onChange={(event) => setName(event.currentTarget.value)}>
              {names.map((one) => <option key={one}>{one}</option>)}
            </select>
          )}
        </Option>
      </div>
      <ol>
        <li>
          {t("Install the free Nextcloud app:")} {Object.entries(sources).map(([store, href], at) => (
            <span key={store}>
              {at > 0 && " · "}
              <a href={href} target="_blank" rel="noreferrer">{store}</a>
            </span>
          ))}
        </li>
        <li>
          {t("Open the app, choose “Log in” and enter this address:")}
          <Copyable label={t("Server address")} text={server} />
        </li>
        <li>
          {t(
            startupData.hasNoCodes
              ? "When your browser opens, allow the device. If you aren't signed in on that browser, go to Account on this device to get a sign-in code."
              : "When your browser opens, sign in with your email address and allow the device.",
          )}
        </li>
        <li>
          {isPhone
            ? t(
              startupData.isAtHome
                ? "To back up your photos, turn on Auto upload in the app's settings."
                : "To back up your photos, turn on Auto upload in the app's settings. You can set it to upload only on Wi-Fi.",
            )
            : t(
              "Choose a folder to sync. If you delete something from that folder, it will also be moved to the trash in your drive.",
            )}
        </li>
      </ol>
      {isPhone && (
        <>
          <PhoneWarnings name={name} isHomeOnly={!isSecureContext && !startupData.remoteUrl} />
          <p>{t("To skip steps 2 and 3, tap the QR icon next to the app's address field and scan a QR code.")}</p>
          <PhoneCode key={name} name={name} server={server} />
        </>
      )}
      <p class="hint">
        {t("{site} works with Nextcloud apps but isn't affiliated with Nextcloud.", { site: siteName })}
      </p>
    </section>
  );
}
