/** What others share with the person, and what the person shares. */
import type { JSX } from "preact";
import { Empty, Shown, useLoaded } from "./answers.tsx";
import { type Answers, call, pages } from "./api.ts";
import { ask, toast } from "./dialogs.tsx";
import { when } from "./format.ts";
import { kindOf } from "./kinds.ts";
import { FileName, Icon, KindIcon } from "./parts.tsx";
import { address, Link } from "./router.tsx";
import { errorText, t } from "./words.ts";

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

function WithMe(): JSX.Element {
  const shares = useLoaded(async () => {
    const rows: Received[] = [];
    const listed = pages((pageToken) => call("FileService/GetSharedFiles", { pageSize: 1000, pageToken }));
    for await (const { sharedFiles = [] } of listed) rows.push(...sharedFiles);
    return rows;
  });
  const leave = async ({ shareToken, filename: name = "", sharedByEmail: who = "" }: Received) => {
    const isSure = await ask({
      title: t("Remove “{name}” from your list?", { name }),
      text: t("Only {who} can share it with you again.", { who }),
      button: t("Remove"),
    });
    if (!isSure) return;
    await call("SharingService/UnshareFile", { shareToken }).catch((error) => toast(errorText(error)));
    shares.reload();
  };
  return (
    <Shown of={shares}>
      {(rows) =>
        rows.length
          ? (
            <ul class="items">
              {rows.map((share) => <ReceivedRow key={share.shareToken} share={share} leave={() => leave(share)} />)}
            </ul>
          )
          : (
            <Empty icon="people">
              <h2>{t("Nobody shares anything with you yet.")}</h2>
            </Empty>
          )}
    </Shown>
  );
}

function ReceivedRow({ share, leave }: { share: Received; leave: () => void }): JSX.Element {
  const { fileId = "", filename = "", isFolder = false, sharedByEmail, until } = share;
  const href = isFolder ? `/shared/${fileId}` : `/preview/${fileId}?in=/shared`;
  return (
    <li>
      <KindIcon kind={isFolder ? "folder" : kindOf(filename)} />
      <Link href={href}>
        <b class="label-row">
          <FileName name={filename} isFolder={isFolder} />
        </b>
        <small>{listed(sharedByEmail, may(share), until && t("until {day}", { day: when(until) }))}</small>
      </Link>
      <button type="button" class="button plain" aria-label={`${t("Remove")}: ${filename}`} onClick={leave}>
        {t("Remove")}
      </button>
    </li>
  );
}

function ByMe(): JSX.Element {
  const shares = useLoaded(async () => {
    const rows: Given[] = [];
    const listed = pages((pageToken) => call("SharingService/ListShares", { pageSize: 1000, pageToken }));
    for await (const page of listed) rows.push(...page.shares ?? []);
    return rows;
  });
  const end = async (share: Given) => {
    const { shareToken, fileId, permission, until, sharedWithEmail: who = "" } = share;
    try {
      await call("SharingService/UnshareFile", { shareToken });
      toast(t("{who} can no longer open “{name}”.", { who, name: nameOf(share) }), async () => {
        await call("FileService/ShareFile", { fileId, shareWithEmail: who, permission, until });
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
              {[...byFile(rows)].map(([id, each]) => <GivenRow key={id} shares={each} end={end} />)}
            </ul>
          )
          : (
            <Empty icon="people">
              <h2>{t("You share nothing yet.")}</h2>
            </Empty>
          )}
    </Shown>
  );
}

function byFile(shares: Given[]): Map<string, Given[]> {
  const files = new Map<string, Given[]>();
  for (const share of shares) files.set(share.fileId ?? "", [...files.get(share.fileId ?? "") ?? [], share]);
  return files;
}

/** A shared file, then the people who can open it. */
function GivenRow({ shares, end }: { shares: Given[]; end: (share: Given) => void }): JSX.Element {
  const [first] = shares;
  return (
    <li class="shared-file">
      <KindIcon kind={first.isFolder ? "folder" : kindOf(nameOf(first))} />
      <div>
        <b class="label-row">
          <FileName name={nameOf(first)} isFolder={first.isFolder} />
        </b>
        <small>{t("with {n} people", { n: shares.length })}</small>
      </div>
      <ul>
        {shares.map((share) => (
          <li key={share.shareToken}>
            <Icon name="person" />
            <div>
              {share.sharedWithEmail}{" "}
              <small>{listed(may(share), share.until && t("until {day}", { day: when(share.until) }))}</small>
            </div>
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

/** The path is empty while the file is in the trash. */
function nameOf({ path }: Given): string {
  return path?.split("/").pop() || t("in the trash");
}

function may({ permission }: { permission?: string }): string {
  return t(permission === "write" ? "can change" : "can read");
}

function listed(...words: (string | undefined)[]): string {
  return words.filter(Boolean).join(" · ");
}
