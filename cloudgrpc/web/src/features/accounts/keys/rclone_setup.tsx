/** The command that connects rclone with a new access key. */
import type { JSX } from "preact";
import { t } from "../../../lib/language.ts";
import type { AccessKeyOptions } from "../../../lib/rpc_types.ts";
import { Copyable } from "../../../ui/copyable.tsx";
import { buildRcloneCommand, toRemoteName } from "./suggestions.ts";

export function RcloneInstructions(
  { accessKey, options }: { accessKey: string; options: AccessKeyOptions },
): JSX.Element {
  const remote = toRemoteName(options.name ?? "");
  return (
    <details class="connecting rclone" open={options.forBackups}>
      <summary>{t("Use with rclone")}</summary>
      <p>{t("Run this command on your computer:")}</p>
      <Copyable label={t("rclone command")} text={buildRcloneCommand(remote, location.origin, accessKey)} />
      {options.forBackups && (
        <>
          <p>{t("If you use restic, create its repository next:")}</p>
          <Copyable label={t("restic command")} text={`restic -r rclone:${remote}:restic init`} />
        </>
      )}
    </details>
  );
}
