/** A device's backup status: its latest photo and any files that were rejected. */
import type { JSX } from "preact";
import { shortDate } from "../../../lib/format.ts";
import { plural, t } from "../../../lib/language.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import type { DeviceBackup } from "../../../lib/rpc_types.ts";
import { Link } from "../../../ui/link.tsx";

export function LastPhoto({ lastPhoto = "", lastPhotoAt }: DeviceBackup): JSX.Element | null {
  if (!lastPhotoAt) return null;
  return (
    <small class="last-photo">
      {t("Last photo: {when}", { when: shortDate(lastPhotoAt) })} · <bdi>{withoutMarks(lastPhoto)}</bdi>
    </small>
  );
}

export function MissingFiles({ missing = [], missingFiles = 0 }: DeviceBackup): JSX.Element | null {
  if (!missingFiles) return null;
  return (
    <div class="note warn missing">
      <details>
        <summary>
          {t(
            plural(
              "{n} file was rejected by the server and still isn't backed up",
              "{n} files were rejected by the server and still aren't backed up",
            ),
            {
              n: missingFiles,
            },
          )}
        </summary>
        <ul>
          {missing.map(({ name = "", lacksStorage }) => (
            <li key={name}>
              <bdi>{withoutMarks(name)}</bdi>{" "}
              <small>{t(lacksStorage ? "not enough storage" : "rename or move this file on the device")}</small>
            </li>
          ))}
          {missingFiles > missing.length && <li>…</li>}
        </ul>
      </details>
      {missing.some((one) => one.lacksStorage) && <Link class="button" href="/storage">{t("Free up space")}</Link>}
    </div>
  );
}
