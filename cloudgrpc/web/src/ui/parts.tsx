/** Small components shared by many views. */
import type { JSX } from "preact";
import { getAssetUrl } from "../lib/bundles.ts";
import { errorText } from "../lib/errors.ts";
import { t } from "../lib/language.ts";
import { tailStart } from "../lib/name_parts.ts";
import type { Kind } from "../lib/kinds.ts";
import { withoutMarks } from "../lib/direction_marks.ts";

let iconsUrl: string | undefined;

/** An icon from icons.svg or later_icons.ts. Set `class` to "s" for a small icon, or to a colour such as "bad-ink". */
export function Icon({ name, class: extra = "" }: { name: string; class?: string }): JSX.Element {
  return (
    <svg class={`icon ${extra}`} viewBox="0 0 24 24" aria-hidden="true">
      {name[0] === "M" ? <path d={name} /> : name && <use href={`${iconsUrl ??= getAssetUrl("icons")}#${name}`} />}
    </svg>
  );
}

/** An icon-only button. `name` is used as the screen reader label and the tooltip. */
export function IconButton(
  { icon, name, class: extra = "", ...rest }: JSX.IntrinsicElements["button"] & { icon: string; name: string },
): JSX.Element {
  return (
    <button type="button" class={`button plain ${extra}`} aria-label={name} title={name} {...rest}>
      <Icon name={icon} />
    </button>
  );
}

/** The button that ends a selection. On phones, it also shows how many items are selected. */
export function ClearSelection({ count, clear }: { count: number; clear: () => void }): JSX.Element {
  return (
    <button type="button" class="button plain end" aria-label={`${t("Clear selection")}, ${count}`} onClick={clear}>
      <Icon name="close" />
      <span class="only-small">{count}</span>
    </button>
  );
}

/** The coloured icon for a file type. */
export function KindIcon({ kind }: { kind: Kind }): JSX.Element {
  return <Icon name={`k-${kind}`} class={`kind ${kind}`} />;
}

/** A file name that is truncated in the middle when space is short, so its end stays visible. */
export function FileName({ name: stored, isFolder = false }: { name: string; isFolder?: boolean }): JSX.Element {
  const name = withoutMarks(stored);
  const cut = tailStart(name, isFolder);
  return (
    <bdi class="file">
      <span class="stem">
        {name.slice(0, cut)}
        <span>{name.slice(cut)}</span>
      </span>
      <span class="ext" aria-hidden="true" data-tail={name.slice(cut)} />
    </bdi>
  );
}

export function FieldError({ id, error }: { id: string; error?: unknown }): JSX.Element {
  return (
    <div id={id} role="alert">
      {!!error && (
        <p class="error">
          <Icon name="warning" />
          {errorText(error)}
        </p>
      )}
    </div>
  );
}
