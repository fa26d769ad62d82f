/** The Shared page: items shared with the user and by the user. */
import type { JSX } from "preact";
import { call, paginate, type Responses } from "../../../lib/api.ts";
import { sortByName } from "../../../lib/collation.ts";
import { errorText } from "../../../lib/errors.ts";
import { shortDate } from "../../../lib/format.ts";
import { fileKind } from "../../../lib/kinds.ts";
import { plural, t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { checkCachedShares } from "../../../lib/offline.ts";
import { address, pathTo } from "../../../lib/router.ts";
import type { LinkInfo } from "../../../lib/rpc_types.ts";
import { Empty, Shown } from "../../../ui/loading_states.tsx";
import { confirmAction, toast } from "../../../ui/dialogs.tsx";
import { Link } from "../../../ui/link.tsx";
import { FileName, Icon, KindIcon } from "../../../ui/parts.tsx";
import { OfflineMark, sharedItemUrl, splitPath } from "../../files/index.ts";
import { copyLink, fetchLinks, isRequest, isWorking, type Shareable } from "../links.ts";
import { IncomingOffers } from "../ownership/answering.tsx";
import { PendingOffer, useOffers } from "../ownership/offering.tsx";
import { fetchShares } from "./access.ts";
import { SharedByPerson } from "./by_person.tsx";
import { LongList } from "./long_list.tsx";
import { OutgoingShareRow } from "./outgoing_share.tsx";
import { useReloadOnChange } from "./reload_on_change.ts";
import { describeKind, formatPermission, getSharedName, joinDetails, summariseLink } from "./summary.ts";
import { ActionButton, block, FormerSharesAndBlocked, readConsent, Waiting } from "./consent.tsx";
import { share } from "../panel/share.tsx";

type IncomingShare = NonNullable<Responses["FileService/GetSharedFiles"]["sharedFiles"]>[number];
type OutgoingShare = NonNullable<Responses["SharingService/ListShares"]["shares"]>[number];

const SHARED_BY_ME_PATH = "/shared?by=me";

export function SharedPage(): JSX.Element {
  const isByMe = address.value.query.get("by") === "me";
  return (
    <>
      <div class="head">
        <h1 class="title">{t("Shared")}</h1>
        <div class="buttons tabs-line">
          <Link class="button plain" href="/shared" aria-current={isByMe ? undefined : "page"}>{t("With me")}</Link>
          <Link class="button plain" href={SHARED_BY_ME_PATH} aria-current={isByMe ? "page" : undefined}>
            {t("By me")}
          </Link>
        </div>
      </div>
      {isByMe ? <SharedByMe /> : <SharedWithMe />}
    </>
  );
}

function SharedWithMe(): JSX.Element {
  const shares = useLoaded(async () => {
    const [accepted, consent] = await Promise.all([readAccepted(), readConsent()]);
    return { accepted, ...consent };
  });
  const offers = useOffers();
  const incoming = offers.data?.filter(({ isIncoming }) => isIncoming) ?? [];
  const reloadAll = () => Promise.all([shares.reload(), offers.reload()]);
  useReloadOnChange(reloadAll);
  return (
    <Shown of={shares}>
      {({ accepted, ...consent }) => (
        <>
          <IncomingOffers offers={incoming} reload={reloadAll} />
          <Waiting {...consent} reload={shares.reload} />
          {accepted.length > 0 && consent.waiting.length + incoming.length > 0 && (
            <h2 class="accepted">{t("Accepted")}</h2>
          )}
          {accepted.length > 0 && (
            <ul class="items accepted">
              {accepted.map((share) => (
                <IncomingShareRow key={share.shareToken} share={share} reload={shares.reload} />
              ))}
            </ul>
          )}
          {!accepted.length && !consent.waiting.length && !consent.ended.length && !incoming.length && (
            <Empty icon="people">
              <h2>{t("Nothing has been shared with you yet")}</h2>
            </Empty>
          )}
          <FormerSharesAndBlocked {...consent} reload={shares.reload} />
        </>
      )}
    </Shown>
  );
}

async function readAccepted(): Promise<IncomingShare[]> {
  const rows: IncomingShare[] = [];
  const listed = paginate((pageToken) =>
    call("FileService/GetSharedFiles", { pageSize: 1000, pageToken, consent: "accepted" })
  );
  for await (const { sharedFiles = [] } of listed) rows.push(...sharedFiles);
  checkCachedShares(rows);
  return sortByName(rows, ({ filename }) => filename);
}

async function leaveShare({ shareToken, filename: name = "", sharedByEmail: who = "" }: IncomingShare): Promise<void> {
  const isSure = await confirmAction({
    title: t("Remove “{name}” from your list?", { name }),
    text: t("You won't be able to open this item unless {who} shares it with you again.", { who }),
    button: t("Remove"),
  });
  if (isSure) await call("SharingService/UnshareFile", { shareToken });
}

function IncomingShareRow({ share, reload }: { share: IncomingShare; reload: () => void }): JSX.Element {
  const { filename = "", isFolder = false, sharedByEmail = "", until, shareName } = share;
  const inPaths = shareName && shareName !== filename.normalize() &&
    t("named “{name}” in your apps", { name: shareName });
  return (
    <li>
      <KindIcon kind={isFolder ? "folder" : fileKind(filename)} />
      <Link href={sharedItemUrl(share)}>
        <b class="label-row">
          <FileName name={filename} isFolder={isFolder} />
        </b>
        <small>
          <OfflineMark id={share.fileId ?? ""} />
          {joinDetails(
            sharedByEmail,
            formatPermission(share),
            until && t("until {day}", { day: shortDate(until) }),
            inPaths,
          )}
        </small>
      </Link>
      <span class="buttons">
        <ActionButton text={t("Remove")} of={filename} run={() => leaveShare(share)} reload={reload} />
        <ActionButton text={t("Block")} of={sharedByEmail} run={() => block(sharedByEmail)} reload={reload} />
      </span>
    </li>
  );
}

function SharedByMe(): JSX.Element {
  const isByPerson = address.value.query.get("view") === "people";
  const offers = useOffers();
  const outgoing = offers.data?.filter(({ isIncoming }) => !isIncoming) ?? [];
  return (
    <>
      {outgoing.length > 0 && (
        <div class="stack near consent">
          {outgoing.map((offer) => <PendingOffer key={offer.offerId} offer={offer} reload={offers.reload} />)}
        </div>
      )}
      <div class="buttons tabs-line view-choice">
        <Link class="button plain" href={SHARED_BY_ME_PATH} aria-current={isByPerson ? undefined : "true"}>
          {t("By item")}
        </Link>
        <Link class="button plain" href={`${SHARED_BY_ME_PATH}&view=people`} aria-current={isByPerson || undefined}>
          {t("By person")}
        </Link>
      </div>
      {isByPerson ? <SharedByPerson onChange={offers.reload} /> : <SharedByItem onChange={offers.reload} />}
    </>
  );
}

function SharedByItem({ onChange }: { onChange: () => unknown }): JSX.Element {
  const shares = useLoaded(async () => {
    const [given, { links }] = await Promise.all([fetchShares(""), fetchLinks({})]);
    return groupByFile(given, links);
  });
  const reload = () => Promise.all([shares.reload(), onChange()]);
  useReloadOnChange(shares.reload);
  return (
    <Shown of={shares}>
      {(rows) =>
        rows.length
          ? (
            <LongList class="items" rows={rows}>
              {(file) => <SharedFileRow key={file.id} file={file} reload={reload} />}
            </LongList>
          )
          : (
            <Empty icon="people">
              <h2>{t("You haven't shared anything yet")}</h2>
            </Empty>
          )}
    </Shown>
  );
}

interface SharedFile extends Shareable {
  id: string;
  isTrashed: boolean;
  shares: OutgoingShare[];
  links: LinkInfo[];
}

function groupByFile(shares: OutgoingShare[], links: LinkInfo[]): SharedFile[] {
  const files = new Map<string, SharedFile>();
  const getOrAddFile = ({ fileId, albumId, isFolder, path }: OutgoingShare & { albumId?: string }, name: string) => {
    const id = fileId ?? albumId ?? "";
    const file = files.get(id) ??
      { id, fileId, albumId, name, isFolder, isTrashed: !path && !albumId, shares: [], links: [] };
    files.set(id, file);
    return file;
  };
  for (const link of links) getOrAddFile(link, link.name ?? "").links.push(link);
  for (const share of shares) getOrAddFile(share, getSharedName(share)).shares.push(share);
  return sortByName([...files.values()], ({ name }) => name);
}

/** A shared file, followed by its links and the people who have access. */
function SharedFileRow({ file, reload }: { file: SharedFile; reload: () => void }): JSX.Element {
  const { id, albumId, name, isFolder, shares, links } = file;
  const change = () => share(file).then(reload);
  const resumeButton = (what: string, resume: () => Promise<unknown>) => (
    <button
      type="button"
      class="button plain"
      aria-label={`${t("Turn back on")}: ${what}`}
      onClick={() => resume().then(reload, (error) => toast(errorText(error)))}
    >
      {t("Turn back on")}
    </button>
  );
  const label = (
    <>
      <b class="label-row">
        <FileName name={name} isFolder={isFolder || !!albumId} />
      </b>
      {shares.length > 0 && <small>{t(plural("with {n} person", "with {n} people"), { n: shares.length })}</small>}
    </>
  );
  const href = albumId
    ? `/albums/${albumId}`
    : isFolder
    ? pathTo(splitPath((links[0] ?? shares[0]).path))
    : `/preview/${id}?in=${encodeURIComponent(SHARED_BY_ME_PATH)}`;
  return (
    <li class="shared-file">
      {albumId ? <Icon name="album" class="kind picture" /> : <KindIcon kind={isFolder ? "folder" : fileKind(name)} />}
      {file.isTrashed ? <div>{label}</div> : <Link href={href}>{label}</Link>}
      <button type="button" class="button plain" aria-label={`${t("Change")}: ${name}`} onClick={change}>
        {t("Change")}
      </button>
      <ul>
        {links.map((link) => (
          <li key={link.linkId}>
            <Icon name={isRequest(link) ? "upload" : "link"} />
            <div>
              <bdi>{link.label || describeKind(link)}</bdi> <small>{summariseLink(link)}</small>
            </div>
            {link.state === "suspended"
              ? resumeButton(link.label || name, () => call("SharingService/ChangeLink", { linkId: link.linkId }))
              : isWorking(link) && (
                <button
                  type="button"
                  class="button plain"
                  aria-label={`${t("Copy")}: ${link.label || name}`}
                  onClick={async () => await copyLink(link) ? toast(t("Link copied.")) : change()}
                >
                  {t("Copy")}
                </button>
              )}
          </li>
        ))}
      </ul>
      <LongList rows={shares}>
        {(share) => (
          <OutgoingShareRow
            key={share.shareToken}
            share={share}
            icon={<Icon name="person" />}
            label={share.sharedWithEmail ?? ""}
            reload={reload}
          />
        )}
      </LongList>
    </li>
  );
}
