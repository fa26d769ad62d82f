/**
 * The Share dialog. It offers three ways to share, one at a time: send a link, invite people, or request files. Below
 * them, it always shows who has access.
 */
import type { JSX, TargetedKeyboardEvent } from "preact";
import { useRef, useState } from "preact/hooks";
import { msg, t, translate } from "../../../lib/language.ts";
import type { ShareEntry } from "../../../lib/rpc_types.ts";
import { startupData } from "../../../lib/session.ts";
import { Shown } from "../../../ui/loading_states.tsx";
import { openDialog } from "../../../ui/dialogs.tsx";
import { FileName, Icon, IconButton } from "../../../ui/parts.tsx";
import { refresh } from "../../files/index.ts";
import type { Shareable } from "../links.ts";
import { listEditors, TransferSection } from "../ownership/offering.tsx";
import { useAccess } from "./access.ts";
import { AccessList } from "./access_list.tsx";
import { waitForSaves } from "./link.tsx";
import { InvitationLinks, LinkPanel } from "./link_panels.tsx";
import { type ItemLinks, type SharingMethod, useItemLinks } from "./item_links.ts";
import { InviteForm } from "./people.tsx";
import { RequestPanel } from "./request_panel.tsx";

const TABS = {
  link: { icon: "link", text: msg("Send a link") },
  people: { icon: "people", text: msg("Invite people") },
  request: { icon: "upload", text: msg("Request files") },
};

export async function share(file: Shareable): Promise<void> {
  // On Escape, blur the field first so that its value is saved.
  const leaveField = ({ key, target }: KeyboardEvent) =>
    key === "Escape" && target instanceof HTMLInputElement && target.blur();
  const next = await openDialog<Shareable>((close) => (
    <>
      <header>
        <h2>
          <FileName name={file.name} isFolder={file.isFolder || !file.fileId} />
        </h2>
        <IconButton icon="close" name={t("Close")} onClick={() => close()} />
      </header>
      <div class="body share" onKeyDown={leaveField}>
        <SharingOptions file={file} switchTo={close} />
      </div>
    </>
  ));
  await waitForSaves();
  refresh();
  if (next) await share(next);
}

function SharingOptions({ file, switchTo }: { file: Shareable; switchTo: (file: Shareable) => void }): JSX.Element {
  const access = useAccess(file);
  const links = useItemLinks(file, access.reload);
  const [chosen, choose] = useState<SharingMethod>();
  const first = useRef<SharingMethod | undefined>(undefined);
  // Show nothing until we know what's in use. Otherwise a quick tap could land on a button for the wrong way to share.
  if (!links.loaded.data) return <Shown of={links.loaded}>{() => null}</Shown>;
  if (!access.data) return <Shown of={access}>{() => null}</Shown>;
  const ways = listSharingMethods(file, links);
  first.current ??= chooseFirstMethod(ways, links, access.data.shares);
  const way = ways.find((one) => one === (chosen ?? first.current)) ?? ways[0];
  const hasTabs = ways.length > 1;
  const editors = file.isFolder && file.fileId ? listEditors(access.data.audience?.grants) : [];
  return (
    <>
      {hasTabs && <Tabs ways={ways} current={way} choose={choose} />}
      <div key={way} class="stack near" {...hasTabs && { role: "tabpanel", "aria-labelledby": `share-${way}` }}>
        {way === "link" && <LinkPanel file={file} links={links} access={access} />}
        {way === "request" && <RequestPanel file={file} links={links} access={access} switchTo={switchTo} />}
        {way === "people" && (
          <>
            <InviteForm fileId={file.fileId!} access={access} />
            {file.isFolder && <InvitationLinks links={links} access={access} />}
          </>
        )}
      </div>
      <AccessList file={file} links={links} access={access} editsPeople={way === "people"} />
      {editors.length > 0 && <TransferSection folder={{ folderId: file.fileId!, name: file.name, editors }} />}
    </>
  );
}

/** Albums and selections can only be shared by link, and only a folder can receive files. */
function listSharingMethods({ fileId, isFolder }: Shareable, { isEnabled, byWay }: ItemLinks): SharingMethod[] {
  const ways: (SharingMethod | false)[] = [
    (isEnabled || byWay.link.length > 0 || !fileId) && "link",
    !!fileId && "people",
    !!isFolder && (isEnabled || byWay.request.length > 0) && "request",
  ];
  return ways.filter((way) => !!way);
}

/**
 * Choose the initial tab, preferring one that's already in use. A file request takes priority, because its folder
 * contains other people's files. A home server defaults to inviting people, as its links only work on the local
 * network.
 */
function chooseFirstMethod(ways: SharingMethod[], { byWay }: ItemLinks, shares: ShareEntry[]): SharingMethod {
  if (byWay.request.length) return "request";
  if (byWay.link.length) return "link";
  const prefersPeople = shares.length > 0 || byWay.people.length > 0 || startupData.isAtHome;
  return prefersPeople && ways.includes("people") ? "people" : ways[0];
}

function Tabs(
  { ways, current, choose }: { ways: SharingMethod[]; current: SharingMethod; choose: (way: SharingMethod) => void },
): JSX.Element {
  const moveWithArrows = ({ key, currentTarget }: TargetedKeyboardEvent<HTMLDivElement>) => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[key];
    if (!step) return;
    const next = (ways.indexOf(current) + step + ways.length) % ways.length;
    choose(ways[next]);
    (currentTarget.children[next] as HTMLElement).focus();
  };
  return (
    <div class="ways" role="tablist" onKeyDown={moveWithArrows}>
      {ways.map((way) => (
        <button
          key={way}
          type="button"
          role="tab"
          id={`share-${way}`}
          aria-selected={way === current}
          tabIndex={way === current ? 0 : -1}
          onClick={() => choose(way)}
        >
          <Icon name={TABS[way].icon} />
          {translate(TABS[way].text)}
        </button>
      ))}
    </div>
  );
}
