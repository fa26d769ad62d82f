/** Lists the account's damaged files, if it has any. Each links to its folder, where it can be uploaded again. */
import type { JSX } from "preact";
import { call, paginate } from "../../../lib/api.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { t } from "../../../lib/language.ts";
import { useFresh } from "../../../lib/loading.ts";
import { Link } from "../../../ui/link.tsx";
import { Icon } from "../../../ui/parts.tsx";

const MAX_LISTED = 50;

export function DamagedFiles(): JSX.Element | null {
  const paths = useFresh(listDamagedPaths).data;
  if (!paths?.length) return null;
  return (
    <section>
      <h2>{t("Damaged files")}</h2>
      <p class="hint">{t("Upload these files again to repair them. If you have no other copy, contact the admin.")}</p>
      <ul class="items">
        {paths.slice(0, MAX_LISTED).map((path) => (
          <li key={path}>
            <Icon name="warning" />
            <div>
              <Link class="mail" href={`/files${path.split("/").slice(0, -1).map(encodeURIComponent).join("/")}`}>
                {withoutMarks(path.slice(1))}
              </Link>
            </div>
          </li>
        ))}
      </ul>
      {paths.length > MAX_LISTED && <p class="hint">{t("More damaged files are marked in their folders.")}</p>}
    </section>
  );
}

async function listDamagedPaths(): Promise<string[]> {
  const paths: string[] = [];
  const pages = paginate((pageToken) => call("FileService/SearchFiles", { onlyDamaged: true, pageToken }));
  for await (const { found = [] } of pages) {
    paths.push(...found.map(({ path = "" }) => path));
    if (paths.length > MAX_LISTED) break;
  }
  return paths.sort();
}
