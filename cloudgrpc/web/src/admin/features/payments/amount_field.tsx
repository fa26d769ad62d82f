/** An amount field that accepts the currency's usual notation. A native number input would read "2.000" as 2. */
import type { JSX, TargetedEvent } from "preact";
import { useState } from "preact/hooks";
import { parseAmount } from "../../../lib/amounts.ts";
import { money } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { Field } from "../../ui/fields.tsx";

/** The gateway's limit for a single payment. */
const MAX_AMOUNT = 100_000_000;

/** Parse an amount and round it down, because prices never include cents. Return 0 if it is unclear or too large. */
export function parseWholeAmount(text: string | undefined, currency?: string): number {
  const amount = parseAmount(text ?? "", currency) ?? 0;
  return amount <= MAX_AMOUNT ? Math.floor(amount) : 0;
}

export function AmountField({ label, name, currency, first = "", changed }: {
  label: string;
  name: string;
  currency?: string;
  first?: string;
  changed?: (amount: number) => void;
}): JSX.Element {
  const [text, setText] = useState(first);
  const unclear = t("Enter the amount as a plain number, such as 1500.");
  const read = ({ currentTarget: input }: TargetedEvent<HTMLInputElement>) => {
    const amount = parseWholeAmount(input.value, currency);
    input.setCustomValidity(amount ? "" : unclear);
    setText(input.value);
    changed?.(amount);
  };
  return (
    <div>
      <Field label={label} name={name} value={text} inputMode="decimal" required onInput={read} />
      <p class="hint" role="status">
        {text && (parseWholeAmount(text, currency) ? money(parseAmount(text, currency), currency) : unclear)}
      </p>
    </div>
  );
}
