/** Buttons for sending a link through another app. */
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { t } from "../../../lib/language.ts";
import type { LinkInfo } from "../../../lib/rpc_types.ts";
import { startupData } from "../../../lib/session.ts";
import { useAsyncAction } from "../../../ui/forms.ts";
import { FieldError, Icon } from "../../../ui/parts.tsx";

interface Props {
  /** Returns undefined if the user cancels. */
  link: () => LinkInfo | Promise<LinkInfo | undefined>;
  text?: string;
  label?: string;
  isMain?: boolean;
  /** Another button, shown after the first. */
  children?: ComponentChildren;
}

/**
 * `link` returns the link, creating it first if necessary. On a slow connection that can take so long after the click
 * that the browser refuses to open another app. A second click works, because the link then exists. `text` goes before
 * the link in the message.
 */
export function Sending(
  { link, text, label = t("Send on WhatsApp"), isMain = !startupData.isAtHome, children }: Props,
): JSX.Element {
  const [work, [isRefused, setRefused]] = [useAsyncAction(), useState(false)];
  const button = (icon: string, name: string, send: (url: string, text?: string) => unknown, look = "") => (
    <button
      type="button"
      class={`button ${look}`}
      aria-disabled={work.isBusy}
      onClick={() =>
        work.run(async () => {
          const url = (await link())?.url;
          if (url) setRefused(!await send(url, text));
        })}
    >
      {icon && <Icon name={icon} />}
      {name}
    </button>
  );
  return (
    <>
      <div class="buttons send-buttons">
        {button("chat", label, openWhatsApp, isMain ? "main" : "")}
        {children}
        {"share" in navigator && button(children ? "" : "share", t("Other apps"), openShareSheet)}
      </div>
      {isRefused && <p class="hint" role="status">{t("Your link is ready. Press the button again to send it.")}</p>}
      {!!work.error && <FieldError id="sending-error" error={work.error} />}
    </>
  );
}

/** Open WhatsApp with the link. Like `openShareSheet`, return whether the browser allowed it. */
function openWhatsApp(url: string, text?: string): boolean {
  const opened = open(`https://wa.me/?text=${encodeURIComponent(text ? `${text} ${url}` : url)}`);
  if (opened) opened.opener = null;
  return !!opened;
}

function openShareSheet(url: string, text?: string): Promise<boolean> {
  return navigator.share({ url, ...text && { text } }).then(() => true, ({ name }) => name === "AbortError");
}
