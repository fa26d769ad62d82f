/** The command that connects rclone with a new access key. */
import type { JSX } from "preact";
import { t } from "../../../lib/language.ts";
import type { AccessKeyOptions, AddAccessKeyResponse } from "../../../lib/rpc_types.ts";
import { Copyable } from "../../../ui/copyable.tsx";
import { buildRcloneCommand, toRemoteName } from "./suggestions.ts";

export function RcloneInstructions(
  { added, options }: { added: AddAccessKeyResponse; options: AccessKeyOptions },
): JSX.Element {
  const remote = toRemoteName(options.name ?? "");
  const command = buildRcloneCommand(remote, location.origin, added.s3AccessKeyId ?? "", added.s3SecretAccessKey ?? "");
  return (
    <details class="connecting rclone" open={options.forBackups}>
      <summary>{t("Use with rclone")}</summary>
      <p>{t("Run this command on your computer:")}</p>
      <Copyable label={t("rclone command")} text={command} />
      {options.forBackups && (
        <>
          <p>{t("If you use restic, create its repository next:")}</p>
          <Copyable label={t("restic command")} text={`restic -r rclone:${remote}:restic init`} />
        </>
      )}
    </details>
  );
}
