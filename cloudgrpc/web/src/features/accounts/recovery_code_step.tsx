/** The banner on a new server that's waiting for its recovery code. It leads the server's admin to that step. */
import type { JSX } from "preact";
import { msg, t } from "../../lib/language.ts";
import { useFresh } from "../../lib/loading.ts";
import { refreshStorage, storage } from "../../lib/session.ts";
import { Icon } from "../../ui/parts.tsx";
import { rich } from "../../ui/rich_text.tsx";

const POLL_MS = 5_000;

export function RecoveryCodeStepPage(): JSX.Element {
  useFresh(refreshStorage, "", { pollMs: POLL_MS });
  const { command, adminKeyPath } = storage.value?.recoveryCodeStep ?? {};
  return (
    <div class="note recovery-code-step">
      <Icon name="info" />
      {!command && <p>{t("You can upload files once the admin has finished setting up this server.")}</p>}
      {command && (
        <div>
          <p>
            <b>{t("One step left: write down your recovery code.")}</b>{" "}
            {t("It unlocks your disks if the server ever fails. Once you've confirmed it, everyone can upload files.")}
          </p>
          {adminKeyPath && (
            <p>
              <a class="button main" href="/admin">{t("Get recovery code")}</a>
            </p>
          )}
          <p class="hint">
            {adminKeyPath
              ? rich(msg("You'll need the admin key, which is in {path} on the server."), {
                path: <code>{adminKeyPath}</code>,
              })
              : rich(msg("To get it, run {command} on the server."), { command: <code>{command}</code> })}
          </p>
        </div>
      )}
    </div>
  );
}
