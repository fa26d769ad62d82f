/** The settings page: who can sign up, how the site is presented, and prices. */
import type { ComponentChildren, JSX } from "preact";
import { ApiError } from "../../../lib/api.ts";
import { language, type Message, msg, t, translate } from "../../../lib/language.ts";
import type { SiteResponse, SiteSettings } from "../../../lib/rpc_types.ts";
import { call } from "../../lib/api.ts";
import { useLive } from "../../lib/live_updates.ts";
import { formatTier } from "../../lib/texts.ts";
import { Check, Field, Select, splitList, TextArea } from "../../ui/fields.tsx";
import { Item, Live, Section } from "../../ui/parts.tsx";
import { CustomTextFields, readCustomTexts } from "../../ui/custom_texts.tsx";
import { ActionButton, confirmAction } from "../../ui/confirmations.tsx";
import { countryName, RegionFields } from "./region.tsx";
import { TierFields } from "./tier_fields.tsx";

const MAX_LOGO_BYTES = 128 << 10;
const RULES: Record<string, Message> = {
  open: msg("Anyone"),
  invitation: msg("Invited people"),
  domain: msg("Specific domains and invited people"),
  closed: msg("No one"),
};

interface SettingProps {
  site: SiteResponse;
  icon: string;
  title: Message;
  text: ComponentChildren;
  /** The SiteSettings fields that this setting changes, spelled as in the proto file. */
  names: string[];
  read?: (fields: Record<string, string>) => SiteSettings | Promise<SiteSettings>;
  children: ComponentChildren;
}

/** A row in the settings list. `children` are the fields of its edit dialog. */
function Setting({ site, icon, title, text, names, read = (fields) => fields, children }: SettingProps): JSX.Element {
  // A dialog keeps the tokens from when it was opened, so that it can't undo what another admin has saved since.
  const ifMatch = Object.fromEntries(Object.entries(site.changeTokens ?? {}).filter(([name]) => names.includes(name)));
  const change = () =>
    confirmAction({
      title: translate(title),
      fields: children,
      button: t("Save"),
      submit: async (fields) => call("SetSite", { settings: await read(fields), change: names, ifMatch }),
    });
  const reset = () =>
    confirmAction({
      title: translate(title),
      lines: [t("This setting will go back to the value in the gateway's configuration.")],
      button: t("Reset"),
      isLoss: true,
      submit: () => call("SetSite", { reset: names, ifMatch }),
    });
  return (
    <Item icon={icon} title={translate(title)} text={text || "–"}>
      {names.some((name) => site.overridden?.includes(name)) && (
        <ActionButton class="plain" name={t("Reset")} run={reset} />
      )}
      <ActionButton name={t("Change")} run={change} />
    </Item>
  );
}

export function SettingsPage(): JSX.Element {
  const site = useLive(() => call("GetSite", { language: language.value }), language.value);
  return (
    <Section title={t("Settings")}>
      <Live of={site}>{(found) => <Settings site={found} />}</Live>
    </Section>
  );
}

function Settings({ site }: { site: SiteResponse }): JSX.Element {
  const { name, text, textTranslations = {}, termsUrl, blockedDomains = [], sells, sellerName } = site.settings ?? {};
  const { contactEmail, contactPhone, contactWhatsapp, serverCountries: countries } = site.settings ?? {};
  const { country, currency, timeZone } = site.settings ?? {};
  const { version, text: template } = site.terms ?? {};
  return (
    <ul class="items">
      <Setting
        site={site}
        icon={sells ? "money" : "clock"}
        title={sells ? msg("Country and currency") : msg("Country and time zone")}
        text={[countryName(country), sells && currency, timeZone].filter(Boolean).join(" · ")}
        names={["country", "currency", "time_zone"]}
      >
        <RegionFields first={site.settings ?? {}} />
      </Setting>
      <SignUpPolicySetting site={site} />
      <Setting
        site={site}
        icon="close"
        title={msg("Blocked domains")}
        text={blockedDomains.join(", ")}
        names={["blocked_domains"]}
        read={(fields) => ({ blockedDomains: splitList(fields.domains) })}
      >
        <TextArea
          label={t("Domains")}
          name="domains"
          placeholder="example.org"
          defaultValue={blockedDomains.join("\n")}
        />
        <p class="hint">
          {t("People with email addresses at these domains or their subdomains can only sign up by invitation.")}{" "}
          {t("Existing accounts aren't affected.")}
        </p>
      </Setting>
      <Setting site={site} icon="rename" title={msg("Name")} text={name ?? "CloudGrpc"} names={["name"]}>
        <Field label={t("Name")} name="name" maxLength={40} defaultValue={name} />
      </Setting>
      <Setting
        site={site}
        icon="k-picture"
        title={msg("Logo")}
        text={site.logoPath && <img class="own-logo" src={site.logoPath} alt={name ?? "CloudGrpc"} />}
        names={["logo"]}
        read={({ file }) => readLogo(new Blob([file]))}
      >
        <Field
          label={t("PNG, JPEG, WebP or SVG, up to 128 KB")}
          name="file"
          type="file"
          accept=".png,.jpg,.jpeg,.webp,.svg"
          required
        />
      </Setting>
      <Setting
        site={site}
        icon="info"
        title={msg("Sign-in page text")}
        text={text || Object.values(textTranslations)[0]}
        names={["text", "text_translations"]}
        read={readSignInTexts}
      >
        <CustomTextFields first={{ english: text, translations: textTranslations }} maxLength={1000} />
        <p class="hint">
          {t("If you leave the text for a language empty, the first text you've filled in will be shown instead.")}
        </p>
      </Setting>
      <Setting
        site={site}
        icon="chat"
        title={sells ? msg("Customer support contact") : msg("Support contact")}
        text={[contactEmail, contactPhone, contactWhatsapp && `WhatsApp ${contactWhatsapp}`].filter(Boolean).join(
          " · ",
        )}
        names={["contact_email", "contact_phone", "contact_whatsapp"]}
      >
        <Field label={t("Email address")} name="contactEmail" type="email" defaultValue={contactEmail} />
        <Field label={t("Phone")} name="contactPhone" type="tel" defaultValue={contactPhone} />
        <Field label="WhatsApp" name="contactWhatsapp" type="tel" defaultValue={contactWhatsapp} />
        <p class="hint">{t("Everyone can see these details, even before signing in.")}</p>
      </Setting>
      <Setting
        site={site}
        icon="info"
        title={msg("Server countries")}
        text={countries}
        names={["server_countries"]}
      >
        <Field label={t("Countries")} name="serverCountries" defaultValue={countries} />
        <p class="hint">
          {t(
            "Saving these countries will publish terms of service based on a template. You must have a lawyer review the terms.",
          )}
        </p>
        {!version && <p class="welcome small">{template}</p>}
      </Setting>
      <Setting
        site={site}
        icon="rename"
        title={msg("Terms and privacy")}
        text={version && <a href="/terms">Version {version}</a>}
        names={["terms_en", "terms_fr", "terms_translations"]}
        read={readTerms}
      >
        <CustomTextFields first={site.terms} rows={9} maxLength={20000} />
        <p class="hint">
          {t(
            "Your text replaces the template. Each time you change the terms, everyone will be asked to accept them again.",
          )}
        </p>
      </Setting>
      <Setting site={site} icon="link" title={msg("Terms link")} text={termsUrl} names={["terms_url"]}>
        <Field label={t("URL")} name="termsUrl" type="url" defaultValue={termsUrl} />
      </Setting>
      {!sells && (
        <Setting site={site} icon="person" title={msg("Your name")} text={sellerName} names={["seller_name"]}>
          <Field label={t("Name")} name="sellerName" defaultValue={sellerName} />
          <p class="hint">{t("People who need more storage will be told to contact you.")}</p>
        </Setting>
      )}
      <Setting
        site={site}
        icon="money"
        title={msg("Sell storage")}
        text={t(sells ? "Yes" : "No")}
        names={["sells"]}
        read={(fields) => ({ sells: !!fields.sells })}
      >
        <Check label={t("Sell storage on this server")} name="sells" isOn={!!sells} />
        <p class="hint">
          {t(
            "When this is off, no one can buy or renew storage, and you set quotas yourself. Receipts are kept, and no files are deleted for being over quota.",
          )}
        </p>
      </Setting>
      {sells && <ShopSettings site={site} />}
    </ul>
  );
}

function ShopSettings({ site }: { site: SiteResponse }): JSX.Element {
  const { tiers = [], currency, sellerName, sellerAddress, sellerTaxId } = site.settings ?? {};
  return (
    <>
      <Setting
        site={site}
        icon="money"
        title={msg("Prices")}
        text={tiers.map((tier) => formatTier(tier, currency)).join("\n") || t("Nothing is for sale. Set your prices.")}
        names={["tiers"]}
        read={(fields) => ({ tiers: JSON.parse(fields.tiers), currency })}
      >
        <TierFields first={tiers} currency={currency} />
      </Setting>
      <Setting
        site={site}
        icon="print"
        title={msg("Seller details on receipts")}
        text={[sellerName, sellerAddress, sellerTaxId].filter(Boolean).join(" · ")}
        names={["seller_name", "seller_address", "seller_tax_id"]}
      >
        <Field label={t("Name")} name="sellerName" defaultValue={sellerName} />
        <Field label={t("Address")} name="sellerAddress" defaultValue={sellerAddress} />
        <Field label={t("Tax number")} name="sellerTaxId" defaultValue={sellerTaxId} />
        <p class="hint">{t("Existing receipts won't change.")}</p>
      </Setting>
    </>
  );
}

export function SignUpPolicyNote(): JSX.Element {
  const site = useLive(() => call("GetSite", {})).data;
  return <ul class="items">{site && <SignUpPolicySetting site={site} />}</ul>;
}

function SignUpPolicySetting({ site }: { site: SiteResponse }): JSX.Element {
  const { join = "open", domains = [] } = site.settings ?? {};
  return (
    <Setting
      site={site}
      icon="key"
      title={msg("Who can sign up")}
      text={[translate(RULES[join]), ...join === "domain" ? domains : []].join(" · ")}
      names={["join", "domains"]}
      read={(fields) => ({ join: fields.join, domains: splitList(fields.domains) })}
    >
      <Select label={t("Allow")} name="join" options={RULES} first={join} />
      <Field
        label={t("Allowed domains (if you chose specific domains)")}
        name="domains"
        placeholder="example.org, example.cm"
        defaultValue={domains.join(", ")}
      />
      <p class="hint">{t("Existing accounts aren't affected.")}</p>
    </Setting>
  );
}

function readSignInTexts(fields: Record<string, string>): SiteSettings {
  const { english, french = "", translations } = readCustomTexts(fields);
  return { text: english, textTranslations: { fr: french, ...translations } };
}

function readTerms(fields: Record<string, string>): SiteSettings {
  const { english, french, translations } = readCustomTexts(fields);
  return { termsEn: english, termsFr: french, termsTranslations: translations };
}

async function readLogo(file: Blob): Promise<SiteSettings> {
  if (!file.size || file.size > MAX_LOGO_BYTES) throw new ApiError("logo_size", t("This file is empty or too large."));
  return {
    logo: btoa(Array.from(new Uint8Array(await file.arrayBuffer()), (byte) => String.fromCharCode(byte)).join("")),
  };
}
