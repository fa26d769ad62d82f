/** A person's initials in a circle. */
import type { JSX } from "preact";

export function Avatar({ name = "", class: extra = "" }: { name?: string | undefined; class?: string }): JSX.Element {
  const initials = name.trim().split(/\s+/, 2).map(([first]) => first).join("");
  return <span class={`avatar ${extra}`} aria-hidden="true">{initials.toUpperCase()}</span>;
}
