/** A read-only text field with a Copy button. */
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { copyText } from "../lib/clipboard.ts";
import { t } from "../lib/language.ts";
import { Icon } from "./parts.tsx";

/** The text wraps so that it's fully visible, because people also type it into other devices. */
export function Copyable({ label, text }: { label: string; text: string }): JSX.Element {
  const field = useRef<HTMLTextAreaElement>(null);
  const [copied, setCopied] = useState("");
  const copy = async () => {
    field.current?.select();
    // If the browser denies clipboard access, it may still copy the selection.
    if (await copyText(text) || document.execCommand("copy")) setCopied(text);
  };
  return (
    <div class="joined">
      <textarea ref={field} class="input copyable" readOnly value={text} aria-label={label} />
      <button type="button" class="button" onClick={copy}>
        <Icon name={copied === text ? "check" : "copy"} />
        {t(copied === text ? "Copied" : "Copy")}
      </button>
    </div>
  );
}
