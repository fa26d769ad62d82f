/**
 * A public link or invitation link in the sharing dialog. Options are saved as they change, so a password is never left
 * unsaved.
 */
import type { ComponentChildren, JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { call } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { msg, t, translate } from "../../../lib/language.ts";
import type { Loaded } from "../../../lib/loading.ts";
import type { LinkInfo, LinkOptions } from "../../../lib/rpc_types.ts";
import { startupData } from "../../../lib/session.ts";
import { confirmAction, toast } from "../../../ui/dialogs.tsx";
import { End, Option } from "../../../ui/options.tsx";
import { FieldError, Icon } from "../../../ui/parts.tsx";
import { copyLink, isInvitation, isRequest, isWorking } from "../links.ts";
import { type Access, confirmLinkChange } from "./access.ts";
import { AccessSelect } from "./access_select.tsx";
import type { ItemLinks } from "./item_links.ts";
import { HideLocation } from "./locations.tsx";
import { describeKind, summariseLink } from "./summary.ts";

const OUTCOMES = { saved: msg("Saved"), copied: msg("Copied") };

const MB = 1 << 20;

let pendingSaves: Promise<unknown> = Promise.resolve();

/** Wait until the server has responded to all pending changes. */
export function waitForSaves(): Promise<unknown> {
  return pendingSaves;
}

interface Props {
  link: LinkInfo;
  links: ItemLinks;
  access: Loaded<Access>;
  /** Whether to mention photo locations. */
  hasPhotos?: boolean;
  copyIsMain?: boolean;
  children: ComponentChildren;
}

export function LinkEditor({ link, links, access, hasPhotos, copyIsMain, children }: Props): JSX.Element {
  const { maxDays } = links;
  const [outcome, setOutcome] = useState<{ done?: keyof typeof OUTCOMES; error?: unknown }>({});
  const [resets, setResets] = useState(0);
  const address = useRef<HTMLInputElement>(null);
  const { linkId } = link;
  const showSavedValues = () => setResets((count) => count + 1);
  const fail = (error: unknown) => {
    setOutcome({ error });
    showSavedValues();
    if (!address.current) toast(errorText(error));
  };
  const save = (options: LinkOptions) => {
    setOutcome({});
    pendingSaves = pendingSaves.then(async () => {
      if (!await confirmLinkChange(access, link, options)) return showSavedValues();
      const answer = await call("SharingService/ChangeLink", { linkId, options });
      links.update(answer.link ?? link);
      setOutcome((last) => last.error ? last : { done: "saved" });
    }).catch(fail);
  };
  const copy = async () => {
    address.current?.select();
    // A browser that blocks the clipboard API may still allow copying the selection.
    if (await copyLink(link) || document.execCommand("copy")) setOutcome((last) => ({ ...last, done: "copied" }));
  };
  const disableLink = async () => {
    const question = {
      title: t("Disable this link?"),
      text: t(
        isInvitation(link)
          ? "No one will be able to join with this link. People who have already joined will keep their access."
          : "No one will be able to open this link. Your files won't be deleted.",
      ),
    };
    if (await confirmAction({ ...question, button: t("Disable link") })) {
      await call("SharingService/EndLink", { linkId }).then(() => links.remove(link), fail);
    }
  };
  return (
    <div class="stack near link">
      <div class="joined">
        <input
          ref={address}
          class="input"
          readOnly
          value={link.url}
          placeholder={t("This link can no longer be displayed.")}
          aria-label={describeKind(link)}
        />
        <button
          type="button"
          class={copyIsMain ? "button main" : "button"}
          disabled={!link.url || !isWorking(link)}
          onClick={copy}
        >
          <Icon name={outcome.done === "copied" ? "check" : "copy"} />
          {t("Copy")}
        </button>
      </div>
      {children}
      {isInvitation(link) && (
        <InvitationFields key={resets} link={link} maxDays={maxDays} save={save} end={disableLink} />
      )}
      {hasPhotos && ["read", "upload"].includes(link.access ?? "") && (
        <HideLocation
          key={resets}
          isChecked={!!link.hidePosition}
          change={(hidePosition) => save({ hidePosition })}
        />
      )}
      {!isInvitation(link) && (
        <details>
          <summary>{t("Options")}</summary>
          <LinkFields key={resets} link={link} maxDays={maxDays} save={save} end={disableLink} />
        </details>
      )}
      <p class="hint">
        {link.label && (
          <>
            <bdi>{link.label}</bdi>
            {" · "}
          </>
        )}
        {summariseLink({ ...link, hidePosition: false })}{" "}
        <b role="status">{outcome.done && `· ${translate(OUTCOMES[outcome.done])}`}</b>
      </p>
      <FieldError id={`error-${linkId}`} error={outcome.error} />
    </div>
  );
}

interface FieldsProps {
  end: () => void;
  link: LinkInfo;
  maxDays: number;
  save: (options: LinkOptions) => void;
}

function InvitationFields({ link, maxDays, save, end }: FieldsProps): JSX.Element {
  return (
    <div class="options">
      {/* Translators: The choices are “can view” and “can edit”. */}
      <Option label={t("Anyone who joins")}>
        {(id) => (
          <AccessSelect id={id} value={link.access} save={(access) => save({ access })}>
            <option value="join_read">{t("can view")}</option>
            <option value="join_write">{t("can edit")}</option>
          </AccessSelect>
        )}
      </Option>
      <End until={link.until ?? ""} maxDays={maxDays} choose={(until) => save({ until })} />
      <div class="buttons">
        <button type="button" class="button" onClick={end}>{t("Disable link")}</button>
      </div>
    </div>
  );
}

function LinkFields({ link, maxDays, save, end }: FieldsProps): JSX.Element {
  const password = useRef<HTMLInputElement>(null);
  const field = (label: string, options: (value: string) => LinkOptions, attributes: object) => (
    <Option label={label}>
      {(id) => (
        <input
          class="input"
          id={id}
          autocomplete="off"
          onChange={({ currentTarget }) => currentTarget.reportValidity() && save(options(currentTarget.value))}
          {...attributes}
        />
      )}
    </Option>
  );
  const removePassword = () => {
    if (password.current) password.current.value = "";
    save({ password: "" });
  };
  const number = { type: "number", min: 1, max: 1e9, inputMode: "numeric" };
  return (
    <div class="options">
      {(link.isFolder || link.albumId) && !isRequest(link) && (
        // Translators: The choices are “download”, “download and upload” and “only upload”.
        <Option label={t("Visitors can")}>
          {(id) => (
            <AccessSelect id={id} value={link.access} save={(access) => save({ access })}>
              <option value="read">{t("download")}</option>
              <option value="upload">{t("download and upload")}</option>
              {link.albumId && <option value="drop">{t("only upload")}</option>}
            </AccessSelect>
          )}
        </Option>
      )}
      <End until={link.until ?? ""} maxDays={maxDays} choose={(until) => save({ until })} />
      {field(t("Password"), (value) => value ? { password: value } : {}, {
        ref: password,
        // Translators: These placeholders describe a link's password.
        placeholder: t(link.hasPassword ? "unchanged" : "none"),
        autocapitalize: "off",
        spellcheck: false,
        maxLength: 200,
      })}
      {link.access !== "drop" && field(t("Download limit"), (value) => ({ maxDownloads: Number(value) }), {
        ...number,
        placeholder: t("no limit"),
        defaultValue: link.maxDownloads || "",
      })}
      {link.access !== "read" &&
        field(t("Upload limit (MB)"), (value) => ({ maxUploadBytes: String(Number(value) * MB) }), {
          ...number,
          required: true,
          defaultValue: Math.ceil(Number(link.maxUploadBytes) / MB),
        })}
      {/* Translators: A name for a link, visible only to its owner. */}
      {field(t("Private label"), (label) => ({ label }), { defaultValue: link.label ?? "", maxLength: 200 })}
      {link.access !== "read" && (
        <label class="check">
          <input
            type="checkbox"
            defaultChecked={link.notify}
            onChange={(e) => save({ notify: e.currentTarget.checked })}
          />
          {t(startupData.hasNoCodes ? "Notify me when files are uploaded" : "Email me when files are uploaded")}
        </label>
      )}
      <div class="buttons">
        <button type="button" class="button" onClick={end}>{t("Disable link")}</button>
        {link.hasPassword && (
          <button type="button" class="button" onClick={removePassword}>{t("Remove password")}</button>
        )}
      </div>
    </div>
  );
}
