/** Describe how much a permanent deletion would destroy. */
import { size } from "./format.ts";
import { plural, t } from "./language.ts";
import type { Loss } from "./rpc_types.ts";

/** Return the confirmation text, showing the total of these losses. */
export function lossText(losses: Loss[]): string {
  return `${amountText(losses)} ${t("This can't be undone.")}`;
}

function amountText(losses: Loss[]): string {
  const total = (field: keyof Loss) => losses.reduce((sum, loss) => sum + Number(loss[field] ?? 0), 0);
  const bytes = size(total("bytes"));
  if (total("versions")) {
    return t(plural("You will lose {n} previous version ({size}).", "You will lose {n} previous versions ({size})."), {
      n: total("versions"),
      size: bytes,
    });
  }
  if (total("folders") && !total("files")) {
    return t(plural("You will lose {n} empty folder.", "You will lose {n} empty folders."), { n: total("folders") });
  }
  return t(plural("You will lose {n} file ({size}).", "You will lose {n} files ({size})."), {
    n: total("files"),
    size: bytes,
  });
}
