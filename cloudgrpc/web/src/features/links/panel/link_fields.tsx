/** The fields for a link's options. */
import type { JSX } from "preact";
import { useRef } from "preact/hooks";
import { inContext, t } from "../../../lib/language.ts";
import type { LinkInfo, LinkOptions } from "../../../lib/rpc_types.ts";
import { startupData } from "../../../lib/session.ts";
import { End, Option } from "../../../ui/options.tsx";
import { isInvitation, isRequest } from "../links.ts";
import { AccessSelect } from "./access_select.tsx";
import { SharedItem } from "./item.ts";
import { HideLocation, WithheldFiles } from "./locations.tsx";
import { Button } from "./rows.tsx";

const MB = 1 << 20;
const NUMBER_FIELD = { type: "number", min: 1, max: 1e9, inputMode: "numeric" };

interface Props {
  item: SharedItem;
  link: LinkInfo;
  save: (options: LinkOptions) => void;
}

export function LinkFields({ item, link, save }: Props): JSX.Element {
  const passwordField = useRef<HTMLInputElement>(null);
  const expiry = (
    <End
      until={link.until ?? ""}
      maxDays={item.access.data!.maxDays}
      choose={(until) => save({ until })}
    />
  );
  const accessField = (label: string, choices: Record<string, string>) => (
    <Option label={label}>
      {(id) => (
        <AccessSelect id={id} value={link.access} save={(access) => save({ access })}>
          {Object.entries(choices).map(([value, text]) => <option key={value} value={value}>{text}</option>)}
        </AccessSelect>
      )}
    </Option>
  );
  if (isInvitation(link)) {
    return (
      <div class="options">
        {accessField(t("Anyone who joins"), { join_read: t("Can view"), join_write: t("Can edit") })}
        {expiry}
        <details>
          <summary>{t("Details")}</summary>
          <ul class="plain-list">
            <li>{t("Accounts you remove can't rejoin with this link.")}</li>
            <li>{t("These members' downloads use your daily link allowance, unless you invite them by email.")}</li>
          </ul>
        </details>
      </div>
    );
  }
  const field = (label: string, toOptions: (value: string) => LinkOptions, attributes: object) => (
    <Option label={label}>
      {(id) => (
        <input
          class="input"
          id={id}
          autocomplete="off"
          onChange={({ currentTarget }) => currentTarget.reportValidity() && save(toOptions(currentTarget.value))}
          {...attributes}
        />
      )}
    </Option>
  );
  const removePassword = () => {
    passwordField.current!.value = "";
    save({ password: "" });
  };
  const password = (
    <>
      {field(t("Password"), (value) => value ? { password: value } : {}, {
        ref: passwordField,
        placeholder: link.hasPassword ? "••••••" : t(inContext("password", "None")),
        autocapitalize: "off",
        spellcheck: false,
        maxLength: 200,
      })}
      {link.hasPassword && (
        <Button look="plain action remove-password" run={removePassword}>{t("Remove password")}</Button>
      )}
    </>
  );
  const canDownload = link.access !== "drop";
  const canUpload = link.access !== "read";
  return (
    <div class="options">
      {(link.isFolder || link.albumId) && !isRequest(link) &&
        accessField(t("Visitors can"), {
          read: t("Download"),
          upload: t("Also upload"),
          ...link.albumId && { drop: t("Only upload") },
        })}
      {expiry}
      {!isRequest(link) && password}
      {canDownload && (
        <HideLocation
          item={item}
          isChecked={!!link.hidePosition}
          change={(hidePosition) => save({ hidePosition })}
        />
      )}
      {canDownload && link.hidePosition && <WithheldFiles item={item} />}
      {canUpload && (
        <label class="check">
          <input
            type="checkbox"
            defaultChecked={link.notify}
            onChange={({ currentTarget }) => save({ notify: currentTarget.checked })}
          />
          {t(startupData.hasNoCodes ? "Notify me when files are uploaded" : "Email me when files arrive")}
        </label>
      )}
      <details>
        <summary>{t("More options")}</summary>
        {isRequest(link) && password}
        {canDownload &&
          field(t("Download limit"), (value) => ({ maxDownloads: Number(value) }), {
            ...NUMBER_FIELD,
            placeholder: t("No limit"),
            defaultValue: link.maxDownloads || "",
          })}
        {canUpload &&
          field(t("Upload limit (MB)"), (value) => ({ maxUploadBytes: String(Number(value) * MB) }), {
            ...NUMBER_FIELD,
            required: true,
            defaultValue: Math.ceil(Number(link.maxUploadBytes) / MB),
          })}
        {/* Translators: A name for a link, visible only to its owner. */}
        {field(t("Private label"), (label) => ({ label }), { defaultValue: link.label ?? "", maxLength: 200 })}
      </details>
    </div>
  );
}
