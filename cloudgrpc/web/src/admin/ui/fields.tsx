/** Form and filter fields for the admin console. */
import type { ComponentChildren, JSX } from "preact";
import { useId, useState } from "preact/hooks";
import { copyText } from "../../lib/clipboard.ts";
import { type Message, t, translate } from "../../lib/language.ts";
import { submitHandler } from "../../ui/forms.ts";
import { Icon } from "../../ui/parts.tsx";

export function Field({ label, ...rest }: JSX.IntrinsicElements["input"] & { label: string }): JSX.Element {
  return (
    <label class="field">
      <span class="label">{label}</span>
      <input class="input" autocomplete="off" autocapitalize="off" {...rest} />
    </label>
  );
}

export function TextArea({ label, ...rest }: JSX.IntrinsicElements["textarea"] & { label: string }): JSX.Element {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <textarea id={id} class="input" rows={4} {...rest} />
    </div>
  );
}

/** A labelled drop-down. `options` maps values to labels; plain strings are shown untranslated. */
export function Select({ label, name, options, first = "", required }: {
  label: string;
  name: string;
  options: Record<string, Message | string>;
  first?: string;
  required?: boolean;
}): JSX.Element {
  const id = useId();
  const [value, setValue] = useState(first);
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select
        id={id}
        class="input"
        name={name}
        value={value}
        required={required}
        onInput={(event) => setValue(event.currentTarget.value)}
      >
        {Object.entries(options).map(([key, words]) => (
          <option key={key} value={key}>{typeof words === "string" ? words : translate(words)}</option>
        ))}
      </select>
    </div>
  );
}

export function Check({ label, name, isOn }: { label: string; name: string; isOn?: boolean }): JSX.Element {
  return (
    <label class="check">
      <input type="checkbox" name={name} defaultChecked={isOn} />
      {label}
    </label>
  );
}

/** A row of filter fields, applied whenever any of them changes. */
export function Filters(
  { apply, children }: { apply: (fields: Record<string, string>) => void; children: ComponentChildren },
): JSX.Element {
  const trimmed = submitHandler((fields) =>
    apply(Object.fromEntries(Object.entries(fields).map(([name, text]) => [name, text.trim()])))
  );
  return (
    <form class="filters" onChange={(event) => event.currentTarget.requestSubmit()} onSubmit={trimmed}>{children}</form>
  );
}

/** Text with a copy button. Secrets stay masked unless the browser fails to copy them. */
export function Copyable(
  { text, button, isSecret }: { text: string; button: string; isSecret?: boolean },
): JSX.Element {
  const [isCopied, setCopied] = useState<boolean>();
  const copy = async () => setCopied(await copyText(text));
  return (
    <div class="stack near">
      <code class="input copyable">{isSecret && isCopied !== false ? "•".repeat(24) : text}</code>
      <p class="buttons">
        <button type="button" class="button" onClick={copy}>
          <Icon name="copy" />
          {button}
        </button>
        <span class="small" role="status">
          {isCopied !== undefined && t(isCopied ? "Copied" : "Select the text and copy it.")}
        </span>
      </p>
    </div>
  );
}

/** Split a pasted list of email addresses or domains. */
export function splitList(text: string): string[] {
  return text.split(/[\s,;]+/).filter(Boolean);
}

export function ReasonField({ required }: { required?: boolean }): JSX.Element {
  return <Field label={t("Reason (shown to the user)")} name="reason" maxLength={200} required={required} />;
}
