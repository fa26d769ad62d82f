/** Say who else can open the folder that a backup or import will fill, because the user doesn't see that folder here. */
import type { JSX } from "preact";
import { call } from "../../lib/api.ts";
import { formatList } from "../../lib/format.ts";
import { t } from "../../lib/language.ts";
import { useFresh } from "../../lib/loading.ts";
import { hasReaders, listReaders } from "../files/later.ts";
import { Note } from "./parts.tsx";

/** Shows nothing if the top-level folder with this name is private, or doesn't exist yet. */
export function FolderAudience({ name }: { name: string }): JSX.Element | null {
  const { data, error } = useFresh(
    () => call("FileService/ResolvePath", { path: `/${name}`, withMembers: true }),
    name,
  );
  if (error || !hasReaders(data?.audience)) return null;
  return (
    <Note icon="people">
      {t("Your “{folder}” folder is shared with {who}.", {
        folder: name,
        who: formatList(listReaders(data?.audience)),
      })}
    </Note>
  );
}
