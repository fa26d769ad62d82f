/** Derives a device name from the user agent of the client that opened a session. */
import { t } from "../../../lib/language.ts";

/** Order matters: most user agent strings also mention the browsers they're compatible with. */
const BROWSERS: [pattern: RegExp, name: string][] = [
  [/SamsungBrowser/, "Samsung Internet"],
  [/OPR\/|Opera/, "Opera"],
  [/Edg/, "Edge"],
  [/Firefox|FxiOS/, "Firefox"],
  [/Chrome|CriOS/, "Chrome"],
  [/Safari|AppleWebKit.*Vers/, "Safari"],
];
const SYSTEMS: [pattern: RegExp, name: string][] = [
  [/Android/, "Android"],
  [/iPhone/, "iPhone"],
  [/iPad/, "iPad"],
  [/Windows/, "Windows"],
  [/Mac OS/, "macOS"],
  [/CrOS/, "ChromeOS"],
  [/Linux|X11/, "Linux"],
];

/** Return a name such as "Chrome, Android" for a browser, or "Shell" for any other client. */
export function deviceName(client = ""): string {
  // Translators: The name of the command-line client in the list of devices.
  if (!client.startsWith("Mozilla/")) return t("Shell");
  const [browser, system] = [BROWSERS, SYSTEMS].map((known) => known.find(([pattern]) => pattern.test(client))?.[1]);
  return [browser ?? t("Browser"), system].filter(Boolean).join(", ");
}

export function isPhone(client = ""): boolean {
  return /Android|iOS|iPhone|iPad|Mobile/.test(client);
}
