/** The banner that asks the user to choose files again after their uploads were interrupted. */
import type { JSX } from "preact";
import { plural, t } from "../../../lib/language.ts";
import { address } from "../../../lib/router.ts";
import { withLater } from "../../../ui/lazy.tsx";
import { interrupted } from "./unfinished_uploads.ts";

/** Show a one-line banner, only on folder pages. */
export function InterruptedUploadsBanner(): JSX.Element | null {
  const n = interrupted.value.length;
  if (!n || !["files", "shared"].includes(address.value.place)) return null;
  const view = () => withLater<typeof import("./resume_dialog.tsx")>((later) => later.offerToResume());
  return (
    <div class="note cut-off">
      <p>{t(plural("{n} upload was interrupted", "{n} uploads were interrupted"), { n })}</p>
      <button type="button" class="button plain" onClick={view}>
        {t("View")}
      </button>
    </div>
  );
}
