/** Three-step instructions for connecting over WebDAV on each platform. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { t } from "../../../lib/language.ts";
import { Option } from "../../../ui/options.tsx";
import { Copyable } from "../../../ui/copyable.tsx";

const inApp = (app: string) => () => t("In an app that supports WebDAV, such as {app}, add a WebDAV server.", { app });
const SYSTEMS: Record<string, [agent: RegExp, firstStep: () => string]> = {
  Windows: [/Windows/, () => t("In File Explorer, right-click This PC and choose Map network drive.")],
  macOS: [/Macintosh/, () => t("In the Finder, choose Go, then Connect to Server.")],
  Linux: [/X11/, () => t("In Files, open Network or Other Locations.")],
  Android: [/Android/, inApp("Material Files")],
  iOS: [/iPhone|iPad/, inApp("Documents (Readdle)")],
};

export function WebDavInstructions(): JSX.Element {
  const names = Object.keys(SYSTEMS);
  const [system, setSystem] = useState(names.find((name) => SYSTEMS[name][0].test(navigator.userAgent)) ?? names[0]);
  const address = `${location.origin}/dav/`;
  return (
    <details class="connecting">
      <summary>{t("Open your drive in a file manager")}</summary>
      <Option label={t("Platform")}>
        {(id) => (
          <select
            class="input"
            id={id}
            value={system}
            onChange={(event) => setSystem(event.currentTarget.value)}
          >
            {names.map((name) => <option key={name}>{name}</option>)}
          </select>
        )}
      </Option>
      <ol>
        <li>{SYSTEMS[system][1]()}</li>
        <li>
          {t("Enter this address:")}
          <Copyable label={t("WebDAV address")} text={system === "Linux" ? address.replace("http", "dav") : address} />
        </li>
        <li>{t("Enter your email address as the username and the access key as the password.")}</li>
      </ol>
      {system === "Windows" && location.protocol !== "https:" && (
        <p class="hint">{t("Windows requires HTTPS for WebDAV, but this server doesn't use HTTPS.")}</p>
      )}
    </details>
  );
}
