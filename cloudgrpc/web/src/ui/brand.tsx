/** The site's name, logo and contact details, which the admin can customise. */
import type { JSX } from "preact";
import { t } from "../lib/language.ts";
import { startupData } from "../lib/session.ts";
import { Link } from "./link.tsx";

export const siteName = startupData.site?.name || "CloudGrpc";
const isBranded = !!(startupData.site?.name || startupData.site?.logo);

/** Return the tab's icon. The header shows the same URL, so that the picture is only downloaded once. */
function findTabIcon(): HTMLLinkElement | null {
  return document.querySelector("link[rel=icon]");
}

/** The contents of `.brand`. Narrow screens show only the logo. */
function BrandMarks(): JSX.Element {
  const logoUrl = startupData.site?.logo || findTabIcon()?.href;
  if (isBranded) {
    return (
      <>
        <img src={logoUrl} alt="" height="28" />
        <bdi class="word">{startupData.site?.name}</bdi>
      </>
    );
  }
  return (
    <>
      <img class="alone" src={logoUrl} alt="CloudGrpc" width="28" height="28" />
      <img class="word" src="/static/wordmark.svg" alt="CloudGrpc" width="134" height="28" />
    </>
  );
}

export function showLogoInTab(): void {
  const icon = findTabIcon();
  if (!icon || !startupData.site?.logo) return;
  icon.removeAttribute("type");
  icon.setAttribute("href", startupData.site.logo);
}

export function Terms(): JSX.Element | null {
  return startupData.site?.termsUrl
    ? <a href={startupData.site.termsUrl} target="_blank" rel="noreferrer">{t("Terms and privacy")}</a>
    : null;
}

/** The admin's contact details. Renders nothing if none are set. */
export function Contact(): JSX.Element | null {
  const { email, phone, whatsapp } = startupData.site ?? {};
  const digits = (number: string) => number.replace(/[^+\d]/g, "");
  if (!email && !phone && !whatsapp) return null;
  return (
    <address class="contact">
      {t("Contact us:")}
      {email && <a href={`mailto:${email}`}>{email}</a>}
      {phone && <a href={`tel:${digits(phone)}`}>{phone}</a>}
      {whatsapp && <a href={`https://wa.me/${digits(whatsapp).slice(1)}`} target="_blank" rel="noreferrer">WhatsApp</a>}
    </address>
  );
}

export function Brand(): JSX.Element {
  return (
    <Link class={isBranded ? "brand own" : "brand"} href="/" aria-label={siteName}>
      <BrandMarks />
    </Link>
  );
}
