/** Fields for the server's country, currency and time zone. Choosing a country prefills the other two. */
import type { JSX } from "preact";
import { useId, useState } from "preact/hooks";
import { language, t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import type { SiteSettings } from "../../../lib/rpc_types.ts";
import { call } from "../../lib/api.ts";
import { Field } from "../../ui/fields.tsx";

/** Return a country's name in the user's language. Old browsers don't have the names, so they show the code. */
export function countryName(code = ""): string {
  if (!code || !Intl.DisplayNames) return code;
  return new Intl.DisplayNames([language.value], { type: "region" }).of(code) ?? code;
}

export function RegionFields({ first }: { first: SiteSettings }): JSX.Element {
  const id = useId();
  const [chosen, setChosen] = useState(first);
  const { country = "", currency = "", timeZone = "" } = chosen;
  const site = useLoaded(() => call("GetSite", { withCountries: true })).data;
  // Until the list has loaded, the current country is the only option.
  const countries = site?.countries ?? [first];
  const options = countries.map((each) => ({ code: each.country, name: countryName(each.country) }));
  options.sort((a, b) => a.name.localeCompare(b.name, language.value));
  const choose = (code: string) => setChosen(countries.find((each) => each.country === code)!);
  return (
    <>
      <div class="field">
        <label for={id}>{t("Country")}</label>
        <select
          id={id}
          class="input"
          name="country"
          value={country}
          onInput={(event) => choose(event.currentTarget.value)}
        >
          {options.map(({ code, name }) => <option key={code} value={code}>{name}</option>)}
        </select>
      </div>
      {!first.sells ? <input type="hidden" name="currency" value={currency} /> : (
        <Field
          label={t("Currency")}
          name="currency"
          maxLength={3}
          required
          value={currency}
          onInput={(event) => setChosen({ ...chosen, currency: event.currentTarget.value.toUpperCase() })}
        />
      )}
      <Field
        label={t("Time zone")}
        name="timeZone"
        value={timeZone}
        onInput={(event) => setChosen({ ...chosen, timeZone: event.currentTarget.value })}
      />
      {first.sells && currency !== first.currency && (
        <p class="note" role="status">
          {t(
            "Your prices won't be converted to the new currency. Customers can't buy storage until you set new prices.",
          )}
        </p>
      )}
      {first.sells && <p class="hint">{t("Existing receipts won't change.")}</p>}
    </>
  );
}
