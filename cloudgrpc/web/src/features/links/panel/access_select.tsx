/** A drop-down list that changes someone's access as soon as an option is chosen. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { t } from "../../../lib/language.ts";

interface Props {
  id?: string;
  class?: string;
  "aria-label"?: string;
  value: string | undefined;
  /** When this turns false, the list shows `value` again, even if saving failed. */
  isBusy?: boolean;
  save: (value: string) => unknown;
  children: ComponentChildren;
}

/**
 * In a closed list, the arrow keys select each option that they pass. So an option reached that way is only saved with
 * Enter or the Save button.
 */
export function AccessSelect({ value, isBusy, save, children, ...attributes }: Props): JSX.Element {
  const [shown, show] = useState<{ value: string; isUnsaved: boolean }>();
  const isKeyDown = useRef(false);
  const select = useRef<HTMLSelectElement>(null);
  useEffect(() => void (isBusy || show(undefined)), [value, isBusy]);
  const isUnsaved = !!shown?.isUnsaved && shown.value !== value;
  const commit = (chosen: string) => {
    show({ value: chosen, isUnsaved: false });
    select.current?.focus();
    save(chosen);
  };
  const cancel = () => {
    show(undefined);
    select.current?.focus();
  };
  const onKeyDown = (event: KeyboardEvent) => {
    // These keys open the list, which then gets the key presses.
    isKeyDown.current = ![" ", "Enter", "F4"].includes(event.key) && !event.altKey;
    if (event.key !== "Enter" || !isUnsaved) return;
    event.preventDefault();
    commit(shown.value);
  };
  return (
    <>
      <select
        class="input"
        {...attributes}
        ref={select}
        value={shown?.value ?? value}
        onKeyDown={onKeyDown}
        onKeyUp={() => isKeyDown.current = false}
        onPointerDown={() => isKeyDown.current = false}
        onChange={({ currentTarget: { value } }) =>
          isKeyDown.current ? show({ value, isUnsaved: true }) : commit(value)}
      >
        {children}
      </select>
      {isUnsaved && (
        <>
          <button type="button" class="button" onClick={() => commit(shown.value)}>{t("Save")}</button>
          <button type="button" class="button plain" onClick={cancel}>{t("Cancel")}</button>
        </>
      )}
    </>
  );
}
