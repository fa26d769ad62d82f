/** Progressive disclosure: a rarely needed section of a page or dialog shows only its title until it's tapped. */
import type { ComponentChildren, JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { Icon } from "./parts.tsx";

interface Props {
  icon: string;
  title: string;
  /**
   * Opens the section when it becomes true. The section never closes automatically, because the user may be working in
   * it.
   */
  shouldOpen?: boolean;
  children: ComponentChildren;
}

export function Disclosure({ icon, title, shouldOpen = false, children }: Props): JSX.Element {
  const details = useRef<HTMLDetailsElement>(null);
  useLayoutEffect(() => {
    if (shouldOpen && details.current) details.current.open = true;
  }, [shouldOpen]);
  return (
    <details ref={details} class="disclosure">
      <summary>
        <Icon name={icon} />
        <span>{title}</span>
        <Icon name="down" class="s" />
      </summary>
      <div class="stack">{children}</div>
    </details>
  );
}
