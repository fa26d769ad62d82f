/** A person's role menu. It stays beside its button on a phone too, so that no sheet covers the panel. */
import { Fragment, type JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { handleMenuKey } from "../../../ui/menu.tsx";
import { Icon } from "../../../ui/parts.tsx";

export interface RoleChoice {
  icon: string;
  text: string;
  hint?: string | false;
  /** Only set for a role. */
  isChecked?: boolean;
  isDestructive?: boolean;
  run: () => unknown;
}

interface Props {
  name: string;
  role: string;
  groups: RoleChoice[][];
  isBusy: boolean;
}

export function RoleMenu({ name, role, groups, isBusy }: Props): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const button = useRef<HTMLButtonElement>(null);
  const menu = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (!menu.current || !button.current) return;
    const { right, top, bottom } = button.current.getBoundingClientRect();
    const { width, height } = menu.current.getBoundingClientRect();
    const y = bottom + height > innerHeight ? top - height : bottom;
    menu.current.style.setProperty("--position", `${Math.max(0, y)}px auto auto ${Math.max(0, right - width)}px`);
    menu.current.querySelector("button")?.focus({ preventScroll: true });
  }, [isOpen]);
  const close = (run?: () => unknown) => {
    setOpen(false);
    button.current?.focus();
    run?.();
  };
  return (
    <>
      <button
        ref={button}
        type="button"
        class="button plain role-button"
        aria-label={`${name}, ${role}`}
        aria-haspopup="menu"
        aria-expanded={isOpen}
        aria-disabled={isBusy}
        onClick={() => setOpen(!isBusy)}
      >
        {role}
        <Icon name="down" class="s" />
      </button>
      {isOpen && <div class="menu-ground" onClick={() => close()} onWheel={() => close()} />}
      {isOpen && (
        <div
          ref={menu}
          class="menu anchored"
          role="menu"
          aria-label={name}
          onKeyDown={(event) => handleMenuKey(event, close)}
        >
          {groups.map((group, number) => (
            <Fragment key={number}>
              {number > 0 && <hr />}
              {group.map(({ icon, text, hint, isChecked, isDestructive, run }) => (
                <button
                  key={text}
                  type="button"
                  class={isDestructive ? "bad" : undefined}
                  role={isChecked === undefined ? "menuitem" : "menuitemradio"}
                  aria-checked={isChecked}
                  tabIndex={-1}
                  onClick={() => close(run)}
                >
                  <Icon name={icon} />
                  <span>{text}{hint && <small>{hint}</small>}</span>
                </button>
              ))}
            </Fragment>
          ))}
        </div>
      )}
    </>
  );
}
