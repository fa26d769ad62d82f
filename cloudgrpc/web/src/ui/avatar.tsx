/** A person's initials in a circle. */
import type { JSX } from "preact";

export function Avatar({ name = "", class: extra = "" }: { name?: string | undefined; class?: string }): JSX.Element {
  const initials = name.trim().split(/\s+/, 2).map(([first]) => first).join("");
  // They're drawn by CSS because they're a picture. As text, they would have to be part of their button's name.
  return <span class={`avatar ${extra}`} aria-hidden="true" data-initials={initials.toUpperCase()} />;
}
