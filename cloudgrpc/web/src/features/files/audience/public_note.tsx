/** Tell someone who is about to change a file that a public link shows it. */
import type { JSX } from "preact";
import { call } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";
import { useFresh } from "../../../lib/loading.ts";
import { confirmAction } from "../../../ui/confirmation.tsx";
import { countPublicLinks, PublicMark } from "./marks.tsx";

// The owner may create a link while the editor is open.
const POLL_MS = 60_000;

export async function fetchIsPublic(id: string): Promise<boolean> {
  const { audience } = await call("FileService/ResolvePath", { folderId: id, withMembers: true });
  return countPublicLinks(audience) > 0;
}

/** The note stays during a reload, because hiding it would suggest that the file has become private. */
export function PublicNote({ id }: { id: string }): JSX.Element | null {
  const { data } = useFresh(() => fetchIsPublic(id), id, { pollMs: POLL_MS, reloadAfter: ["files"] });
  return data
    ? (
      <p class="hint public-note" role="note">
        <PublicText />
      </p>
    )
    : null;
}

export function confirmPublicVersion(): Promise<boolean> {
  return confirmAction({ title: t("Upload new version"), text: <PublicText />, button: t("Upload") });
}

function PublicText(): JSX.Element {
  return (
    <>
      <PublicMark />
      {t("Anyone with the link will see your changes.")}
    </>
  );
}
