/** The Share dialog's tab for file requests. */
import type { JSX } from "preact";
import { useRef } from "preact/hooks";
import { call } from "../../../lib/api.ts";
import { formatList } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { Loaded } from "../../../lib/loading.ts";
import { startupData } from "../../../lib/session.ts";
import { Icon } from "../../../ui/parts.tsx";
import { hasReaders, listReaders } from "../../files/index.ts";
import type { Shareable } from "../links.ts";
import { createPrivateFolder } from "../private_folders.ts";
import type { Access } from "./access.ts";
import type { ItemLinks } from "./item_links.ts";
import { LinkEditor } from "./link.tsx";
import { CreateButton, HomeOnlyNote, SendLink } from "./link_panels.tsx";

// Leaves room for the rest of the new folder's name within the server's limit of 255 bytes.
const MAX_NAME_CHARS = 50;

interface Props {
  file: Shareable;
  links: ItemLinks;
  access: Loaded<Access>;
  /** Show another item in the dialog. */
  switchTo: (file: Shareable) => void;
}

export function RequestPanel({ file, links, access, switchTo }: Props): JSX.Element {
  const { byWay, isEnabled } = links;
  const [first] = byWay.request;
  const { audience } = access.data!;
  const isShared = hasReaders(audience);
  const create = async () => {
    await links.create({ access: "drop" });
    // The other tabs must know about the request before they let the user share the folder.
    access.set({ ...access.data!, hasFileRequest: true });
  };
  // so that retrying after a lost connection doesn't create a second folder
  const created = useRef<Shareable | undefined>(undefined);
  const createPrivately = async () => {
    const name = t("{folder} - received files", { folder: [...file.name].slice(0, MAX_NAME_CHARS).join("") });
    created.current ??= await createPrivateFolder(name);
    await call("SharingService/CreateLink", { fileId: created.current.fileId, options: { access: "drop" } });
    switchTo(created.current);
  };
  const addText = t(first ? "Add another file request" : isShared ? "Use this folder anyway" : "Create file request");
  return (
    <>
      {isShared
        ? (
          <div class="note warn">
            <Icon name="warning" />
            <p>
              {t("Files sent to this folder won't be private, because it's shared with {who}.", {
                who: formatList(listReaders(audience)),
              })}
            </p>
          </div>
        )
        : <p class="hint">{t("Visitors can upload files to this folder but can't see what's in it.")}</p>}
      {isEnabled && startupData.isAtHome && <HomeOnlyNote />}
      {isEnabled && isShared && (
        <CreateButton
          look="main wide"
          icon="folder-new"
          text={t("Use a new private folder")}
          create={createPrivately}
        />
      )}
      {byWay.request.map((link) => (
        <LinkEditor key={link.linkId} link={link} links={links} access={access}>
          <SendLink
            link={link}
            links={links}
            isMain={link === first && !isShared}
            label={t("Send request on WhatsApp")}
          />
        </LinkEditor>
      ))}
      {isEnabled && (
        <CreateButton
          look={first || isShared ? "plain" : "main wide"}
          icon={first ? "plus" : "upload"}
          text={addText}
          create={create}
        />
      )}
    </>
  );
}
