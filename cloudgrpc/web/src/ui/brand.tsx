/** The drive's name and logo, which its operator may have chosen. */
import type { JSX } from "preact";
import { start } from "../lib/session.ts";

export const siteName = start.site?.name || "CloudGrpc";
export const isBranded = !!(start.site?.name || start.site?.logo);

/** What stands within `.brand`. Narrow screens show only the picture. */
export function BrandMarks(): JSX.Element {
  if (isBranded) {
    return (
      <>
        <img src={start.site?.logo || "/static/mark.svg"} alt="" height="28" />
        <bdi class="word">{start.site?.name}</bdi>
      </>
    );
  }
  return (
    <>
      <img class="alone" src="/static/mark.svg" alt="CloudGrpc" width="28" height="28" />
      <img class="word" src="/static/wordmark.svg" alt="CloudGrpc" width="134" height="28" />
    </>
  );
}

export function showLogoInTab(): void {
  const icon = document.querySelector("link[rel=icon]");
  if (!icon || !start.site?.logo) return;
  icon.removeAttribute("type");
  icon.setAttribute("href", start.site.logo);
}
