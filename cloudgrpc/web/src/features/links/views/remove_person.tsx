/** Remove a person from one item or from everything, after one question that says what they'll keep. */
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { call, isError, type Requests, type Responses } from "../../../lib/api.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { formatList } from "../../../lib/format.ts";
import { plural, t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import type { AccessGrant, ShareEntry } from "../../../lib/rpc_types.ts";
import { useAsyncAction } from "../../../ui/forms.ts";
import { PERSON_ADD } from "../../../ui/later_icons.ts";
import { Shown } from "../../../ui/loading_states.tsx";
import { fetchAudience } from "../links.ts";
import { showView, View } from "../panel/navigation.tsx";
import { Button, Effect, FileTile, Row } from "../panel/rows.tsx";
import { getSharedName } from "./summary.ts";

type Removal = Responses["SharingService/UnshareFile"];
type RemovalRequest = Requests["SharingService/UnshareFile"];

export interface RemovalOutcome {
  text: string;
  /** Whether sharing the item again would undo everything. */
  canUndo: boolean;
}

/** Remove a share, and the person's shares inside it. Return nothing if the user cancels. */
export function removeFromItem({ shareToken }: ShareEntry, who: string): Promise<RemovalOutcome | undefined> {
  return showView((close) => <RemovalQuestion who={who} request={{ shareToken }} close={close} />);
}

/** Remove all of a person's shares. Return nothing if the user cancels. */
export function removeFromEverything(email: string, who: string): Promise<RemovalOutcome | undefined> {
  return showView((close) => (
    <RemovalQuestion who={who} request={{ sharedWithEmail: email, scope: "everything" }} close={close} />
  ));
}

function unshare(request: RemovalRequest): Promise<Removal> {
  return call("SharingService/UnshareFile", { ...request, barRejoining: true });
}

/** Also find the invitation links to the folders above, which only a removal from everything bars. */
async function previewRemoval(request: RemovalRequest): Promise<Removal & { invitationsAbove: AccessGrant[] }> {
  const preview = await unshare({ ...request, preview: true });
  const fileIds = preview.removed?.flatMap(({ fileId = "", path }) => path ? fileId : []) ?? [];
  const mayRejoin = request.scope !== "everything" && preview.links?.invitationLinks && fileIds.length;
  const report = mayRejoin ? await fetchAudience({ fileIds }) : {};
  const isAbove = ({ kind, fileId = "" }: AccessGrant) => kind === "invitation_link" && !fileIds.includes(fileId);
  return { ...preview, invitationsAbove: report.audience?.grants?.filter(isAbove) ?? [] };
}

interface Props {
  who: string;
  request: RemovalRequest;
  close: (outcome?: RemovalOutcome) => void;
}

function RemovalQuestion({ who, request, close }: Props): JSX.Element {
  const work = useAsyncAction();
  const preview = useLoaded(() => previewRemoval(request));
  const [kept, setKept] = useState<ShareEntry[]>([]);
  const { removed = [], removedCount = 0, keptInside: inside = [], keptInsideCount = 0, keptAbove = [] } =
    preview.data ?? {};
  const unlistedCount = removedCount + keptInsideCount - removed.length - inside.length;
  const remove = async () => {
    const singly = kept.length ? inside.filter((share) => !kept.includes(share)) : [];
    for (const { shareToken } of singly) {
      // An earlier attempt may have removed it already.
      await unshare({ shareToken }).catch((error) => isError(error, "share_unknown") || Promise.reject(error));
    }
    const removal = await unshare({ scope: kept.length ? "" : "inside", ...request });
    close({
      text: removal.keptAbove || removal.keptInside
        ? t("You removed one share, but {who} still has access through another.", { who })
        : t("You removed {who}.", { who }),
      canUndo: removal.removedCount === 1 && !singly.length,
    });
  };
  const renderInside = (share: ShareEntry) => {
    const isKept = kept.includes(share);
    return (
      <ShareRow key={share.shareToken} entry={share} status={t(isKept ? "They'll keep access" : "Shared separately")}>
        {!unlistedCount && (
          <Button
            look="plain action"
            run={() =>
              setKept(
                isKept
                  ? kept.filter((other) => other !== share)
                  : [...kept, share],
              )}
          >
            {t(isKept ? "Remove too" : "Keep access")}
          </Button>
        )}
      </ShareRow>
    );
  };
  const footer = (
    <>
      <Button run={close}>{t("Cancel")}</Button>
      <Button look="bad" isDisabled={work.isBusy || !preview.data} run={() => work.run(remove)}>
        {t(work.isBusy ? "Removing access…" : "Remove")}
      </Button>
    </>
  );
  return (
    <View title={t("Remove access?")} subtitle={who} error={work.error} footer={footer}>
      <Shown of={preview}>
        {({ links: { invitationLinks, publicLinks: n = 0 } = {}, invitationsAbove }) => (
          <>
            <ul>
              {removed.map((share) => (
                <ShareRow
                  key={share.shareToken}
                  entry={share}
                  status={share.isFolder && !kept.length && t("And everything in it")}
                />
              ))}
              {inside.map(renderInside)}
              {unlistedCount > 0 && (
                <li class="hint">{t(plural("{n} more item", "{n} more items"), { n: unlistedCount })}</li>
              )}
            </ul>
            <ul class="effects">
              {keptAbove.length > 0 && (
                <Effect icon="people">
                  {t("They'll still have access through {folders}. To stop that, remove them there too.", {
                    folders: quoteNames(keptAbove.map(getSharedName)),
                  })}
                </Effect>
              )}
              {!!invitationLinks && (
                <Effect icon={PERSON_ADD}>
                  {invitationsAbove.length
                    ? t("If they have an invitation link to {folders}, they can join again.", {
                      folders: quoteNames(invitationsAbove.map(({ filename = "" }) => filename)),
                    })
                    : t("Existing invitation links won't let this account back in.")}
                </Effect>
              )}
              {n > 0 && (
                <Effect icon="globe">
                  {t(plural("{n} public link will still work.", "{n} public links will still work."), { n })}
                </Effect>
              )}
              <Effect icon="copy">{t("They'll keep any copies already made.")}</Effect>
            </ul>
          </>
        )}
      </Shown>
    </View>
  );
}

function ShareRow(
  { entry, ...rest }: { entry: ShareEntry; status?: string | false; children?: ComponentChildren },
): JSX.Element {
  const name = entry.path ? entry.path.slice(1) : t("an item in the trash");
  return <Row picture={<FileTile name={name} isFolder={entry.isFolder} />} title={name} {...rest} />;
}

function quoteNames(names: string[]): string {
  return formatList([...new Set(names)].map((name) => t("“{name}”", { name: withoutMarks(name) })));
}
