/** The settings that connect an S3 app with a new access key. */
import type { JSX } from "preact";
import { t } from "../../../lib/language.ts";
import type { AddAccessKeyResponse } from "../../../lib/rpc_types.ts";
import { Copyable } from "../../../ui/copyable.tsx";

export function S3Instructions({ added }: { added: AddAccessKeyResponse }): JSX.Element | null {
  if (!added.s3AccessKeyId) return null;
  const settings = [
    [t("Endpoint"), location.origin],
    [t("Access key ID"), added.s3AccessKeyId],
    [t("Secret access key"), added.s3SecretAccessKey ?? ""],
  ];
  return (
    <details class="connecting s3">
      <summary>{t("Use with an S3 app")}</summary>
      <p>
        {t(
          "Enter these settings in your app and choose path-style addressing. You can use any region. Each top-level folder that this key can access is a bucket.",
        )}
      </p>
      {settings.map(([label, text]) => (
        <div key={label}>
          <b>{label}</b>
          <Copyable label={label} text={text} />
        </div>
      ))}
    </details>
  );
}
