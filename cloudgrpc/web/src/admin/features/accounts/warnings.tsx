/** A warning that several of the account dialogs show. */
import type { JSX } from "preact";
import { Icon } from "../../../ui/parts.tsx";

export function ListWarning({ title, lines }: { title: string; lines: string[] }): JSX.Element | null {
  if (!lines.length) return null;
  return (
    <div class="note warn">
      <Icon name="warning" />
      <div class="stack near">
        <b>{title}</b>
        <ul>{lines.map((line, index) => <li key={index}>{line}</li>)}</ul>
      </div>
    </div>
  );
}
