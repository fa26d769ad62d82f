/** The Shared page: items shared with the user and by the user. */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { type Answers, call, isError, pages } from "../../../lib/api.ts";
import { byName } from "../../../lib/collation.ts";
import { errorText } from "../../../lib/errors.ts";
import { when } from "../../../lib/format.ts";
import { kindOf } from "../../../lib/kinds.ts";
import { plural, t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { address, pathTo } from "../../../lib/router.ts";
import type { LinkInfo } from "../../../lib/rpc_types.ts";
import { Empty, Shown } from "../../../ui/answers.tsx";
import { ask, toast } from "../../../ui/dialogs.tsx";
import { Link } from "../../../ui/link.tsx";
import { FileName, Icon, KindIcon } from "../../../ui/parts.tsx";
import { addressOfShare, looks, namesIn } from "../../files/index.ts";
import { copyLink, isInvitation, linksOf, type Shareable } from "../links.ts";
import { summaryOf } from "./summary.ts";
import { Action, block, EndedAndBlocked, readConsent, Waiting } from "./consent.tsx";
import { share } from "./dialog.tsx";
import { sharesOf } from "./people.tsx";

type Received = NonNullable<Answers["FileService/GetSharedFiles"]["sharedFiles"]>[number];
type Given = NonNullable<Answers["SharingService/ListShares"]["shares"]>[number];

const BY_ME = "/shared?by=me";

export function SharedPage(): JSX.Element {
  const isByMe = address.value.query.get("by") === "me";
  return (
    <>
      <div class="head">
        <h1 class="title">{t("Shared")}</h1>
        <div class="buttons tabs-line">
          <Link class="button plain" href="/shared" aria-current={isByMe ? undefined : "page"}>{t("With me")}</Link>
          <Link class="button plain" href={BY_ME} aria-current={isByMe ? "page" : undefined}>{t("By me")}</Link>
        </div>
      </div>
      {isByMe ? <ByMe /> : <WithMe />}
    </>
  );
}

/** Reload when the root folder's change token changes, as it does whenever a share is created or received. */
function useChanges(reload: () => unknown): void {
  const [known, [firstLook]] = [useRef<string | undefined>(""), useState(looks.value)];
  useEffect(() => {
    if (looks.value === firstLook || known.current === undefined) return;
    call("FileService/ListFiles", { pageSize: 1, withStamp: true, knownStamp: known.current }).then(
      ({ stamp = "" }) => {
        if (stamp !== known.current) reload();
        known.current = stamp;
      },
      (error) => {
        // The user declined to sign in again. Stop polling, or every poll would prompt them and send another email.
        if (isError(error, "session_ended")) known.current = undefined;
      },
    );
  }, [looks.value]);
}

function WithMe(): JSX.Element {
  const shares = useLoaded(async () => {
    const [accepted, consent] = await Promise.all([readAccepted(), readConsent()]);
    return { accepted, ...consent };
  });
  useChanges(shares.reload);
  return (
    <Shown of={shares}>
      {({ accepted, ...consent }) => (
        <>
          <Waiting {...consent} reload={shares.reload} />
          {accepted.length > 0 && consent.waiting.length > 0 && <h2 class="accepted">{t("Accepted")}</h2>}
          {accepted.length > 0 && (
            <ul class="items accepted">
              {accepted.map((share) => <ReceivedRow key={share.shareToken} share={share} reload={shares.reload} />)}
            </ul>
          )}
          {!accepted.length && !consent.waiting.length && !consent.ended.length && (
            <Empty icon="people">
              <h2>{t("Nothing has been shared with you yet")}</h2>
            </Empty>
          )}
          <EndedAndBlocked {...consent} reload={shares.reload} />
        </>
      )}
    </Shown>
  );
}

async function readAccepted(): Promise<Received[]> {
  const rows: Received[] = [];
  const listed = pages((pageToken) =>
    call("FileService/GetSharedFiles", { pageSize: 1000, pageToken, consent: "accepted" })
  );
  for await (const { sharedFiles = [] } of listed) rows.push(...sharedFiles);
  return byName(rows, ({ filename }) => filename);
}

async function leave({ shareToken, filename: name = "", sharedByEmail: who = "" }: Received): Promise<void> {
  const isSure = await ask({
    title: t("Remove “{name}” from your list?", { name }),
    text: t("You won't be able to open this item unless {who} shares it with you again.", { who }),
    button: t("Remove"),
  });
  if (isSure) await call("SharingService/UnshareFile", { shareToken });
}

function ReceivedRow({ share, reload }: { share: Received; reload: () => void }): JSX.Element {
  const { filename = "", isFolder = false, sharedByEmail = "", until, shareName } = share;
  const inPaths = shareName && shareName !== filename.normalize() &&
    t("named “{name}” in your apps", { name: shareName });
  return (
    <li>
      <KindIcon kind={isFolder ? "folder" : kindOf(filename)} />
      <Link href={addressOfShare(share)}>
        <b class="label-row">
          <FileName name={filename} isFolder={isFolder} />
        </b>
        <small>{listed(sharedByEmail, may(share), until && t("until {day}", { day: when(until) }), inPaths)}</small>
      </Link>
      <span class="buttons">
        <Action text={t("Remove")} of={filename} run={() => leave(share)} reload={reload} />
        <Action text={t("Block")} of={sharedByEmail} run={() => block(sharedByEmail)} reload={reload} />
      </span>
    </li>
  );
}

function ByMe(): JSX.Element {
  const shares = useLoaded(async () => {
    const [given, { links }] = await Promise.all([sharesOf(""), linksOf({})]);
    return byFile(given, links);
  });
  useChanges(shares.reload);
  const end = async (share: Given) => {
    const { shareToken, sharedWithEmail: who = "" } = share;
    try {
      await call("SharingService/UnshareFile", { shareToken });
      toast(t("{who} can no longer open “{name}”.", { who, name: nameOf(share) }), async () => {
        await shareAgain(share);
        await shares.reload();
      });
    } catch (error) {
      toast(errorText(error));
    }
    shares.reload();
  };
  return (
    <Shown of={shares}>
      {(rows) =>
        rows.length
          ? (
            <ul class="items">
              {rows.map((file) => <GivenRow key={file.id} file={file} end={end} reload={shares.reload} />)}
            </ul>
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
  shares: Given[];
  links: LinkInfo[];
}

function byFile(shares: Given[], links: LinkInfo[]): SharedFile[] {
  const files = new Map<string, SharedFile>();
  const fileOf = ({ fileId, albumId, isFolder, path }: Given & { albumId?: string }, name: string) => {
    const id = fileId ?? albumId ?? "";
    const file = files.get(id) ??
      { id, fileId, albumId, name, isFolder, isTrashed: !path && !albumId, shares: [], links: [] };
    files.set(id, file);
    return file;
  };
  for (const link of links) fileOf(link, link.name ?? "").links.push(link);
  for (const share of shares) fileOf(share, nameOf(share)).shares.push(share);
  return byName([...files.values()], ({ name }) => name);
}

/** A shared file, followed by its links and the people who have access. */
function GivenRow(
  { file, end, reload }: { file: SharedFile; end: (share: Given) => void; reload: () => void },
): JSX.Element {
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
    ? pathTo(namesIn((links[0] ?? shares[0]).path))
    : `/preview/${id}?in=${encodeURIComponent(BY_ME)}`;
  return (
    <li class="shared-file">
      {albumId ? <Icon name="album" class="kind picture" /> : <KindIcon kind={isFolder ? "folder" : kindOf(name)} />}
      {file.isTrashed ? <div>{label}</div> : <Link href={href}>{label}</Link>}
      <button type="button" class="button plain" aria-label={`${t("Change")}: ${name}`} onClick={change}>
        {t("Change")}
      </button>
      <ul>
        {links.map((link) => (
          <li key={link.linkId}>
            <Icon name="link" />
            <div>
              <bdi>{link.label || t(isInvitation(link) ? "Invitation link" : "Public link")}</bdi>{" "}
              <small>{summaryOf(link)}</small>
            </div>
            {link.state === "suspended"
              ? resumeButton(link.label || name, () => call("SharingService/ChangeLink", { linkId: link.linkId }))
              : (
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
        {shares.map((share) => (
          <li key={share.shareToken}>
            <Icon name="person" />
            <div>
              {share.sharedWithEmail}{" "}
              <small>
                {listed(
                  share.isSuspended ? t("suspended after a server restore") : "",
                  may(share),
                  share.until && t("until {day}", { day: when(share.until) }),
                )}
              </small>
            </div>
            {share.isSuspended && resumeButton(share.sharedWithEmail ?? "", () => shareAgain(share))}
            <button
              type="button"
              class="button plain"
              aria-label={`${t("Stop sharing")}: ${share.sharedWithEmail}`}
              onClick={() => end(share)}
            >
              {t("Stop sharing")}
            </button>
          </li>
        ))}
      </ul>
    </li>
  );
}

function shareAgain({ fileId, sharedWithEmail, permission, until }: Given): Promise<unknown> {
  return call("FileService/ShareFile", { fileId, shareWithEmail: sharedWithEmail, permission, until });
}

/** The path is empty while the file is in the trash. */
function nameOf({ path }: Given): string {
  return path?.split("/").pop() || t("in the trash");
}

function may({ permission }: { permission?: string }): string {
  return t(permission === "write" ? "can edit" : "can view");
}

function listed(...words: (string | false | undefined)[]): string {
  return words.filter(Boolean).join(" · ");
}
