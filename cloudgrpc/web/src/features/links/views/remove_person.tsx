/** Remove a person from one item or from everything, and show the ways in that they'd otherwise keep. */
import type { ComponentChildren, JSX } from "preact";
import { call, isError, type Requests, type Responses } from "../../../lib/api.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { formatList } from "../../../lib/format.ts";
import { plural, t } from "../../../lib/language.ts";
import type { AccessGrant, ShareEntry } from "../../../lib/rpc_types.ts";
import { openDialog } from "../../../ui/dialogs.tsx";
import { submitHandler, useAsyncAction } from "../../../ui/forms.ts";
import { FieldError, Icon } from "../../../ui/parts.tsx";
import { getSharedName } from "./summary.ts";

type Removal = Responses["SharingService/UnshareFile"];
type RemovalRequest = Requests["SharingService/UnshareFile"];

export interface RemovalOutcome {
  text: string;
  /** Whether sharing the item again would undo everything. */
  canUndo: boolean;
}

const MAX_LISTED = 5;

/** Remove one share. Ask first if the person would still have a way in. Return nothing if the user cancels. */
export async function removeFromItem(share: ShareEntry, who: string): Promise<RemovalOutcome | undefined> {
  const request = { shareToken: share.shareToken };
  const preview = await unshare({ ...request, preview: true });
  const { keptAbove, keptInside, links = {} } = preview;
  if (!keptAbove && !keptInside && !links.invitationLinks && !links.publicLinks) {
    return describeOutcome(await unshare(request), who);
  }
  return confirmRemoval(t("Remove {who} from “{name}”?", { who, name: getSharedName(share) }), who, request, preview);
}

/** Remove all of a person's shares, after asking. Return nothing if the user cancels. */
export async function removeFromEverything(email: string, who: string): Promise<RemovalOutcome | undefined> {
  const request = { sharedWithEmail: email, scope: "everything" };
  const preview = await unshare({ ...request, preview: true });
  return confirmRemoval(t("Remove {who} from everything?", { who }), who, request, preview);
}

function unshare(request: RemovalRequest): Promise<Removal> {
  return call("SharingService/UnshareFile", request);
}

function describeOutcome(removal: Removal, who: string, hasDisabledLinks = false): RemovalOutcome {
  const summary = removal.keptAbove || removal.keptInside
    ? t("You removed one share, but {who} still has access through another.", { who })
    : t("You removed {who}.", { who });
  return {
    text: `${summary} ${t("Copies they've already made can't be taken back.")}`,
    canUndo: removal.removedCount === 1 && !hasDisabledLinks,
  };
}

function confirmRemoval(
  title: string,
  who: string,
  request: RemovalRequest,
  preview: Removal,
): Promise<RemovalOutcome | undefined> {
  return openDialog<RemovalOutcome>((close) => <RemovalForm {...{ title, who, request, preview, close }} />);
}

interface FormProps {
  title: string;
  who: string;
  request: RemovalRequest;
  preview: Removal;
  close: (outcome?: RemovalOutcome) => void;
}

function RemovalForm({ title, who, request, preview, close }: FormProps): JSX.Element {
  const work = useAsyncAction();
  const { removed = [], removedCount = 0, keptAbove = [], keptInside = [], keptInsideCount = 0, links = {} } = preview;
  const invitations = links.grants ?? [];
  const remove = async ({ inside, disable }: Record<string, string>) => {
    // Disable the links first, so that the person can't rejoin in between.
    if (disable) await disableLinks(invitations);
    close(describeOutcome(await unshare(inside ? { ...request, scope: "inside" } : request), who, !!disable));
  };
  return (
    <form onSubmit={submitHandler((fields) => work.run(() => remove(fields)))}>
      <header>
        <h2>{title}</h2>
      </header>
      <div class="body removal">
        {request.scope === "everything" && (
          <div>
            <p>
              {t(plural("They'll lose access to {n} item:", "They'll lose access to {n} items:"), { n: removedCount })}
            </p>
            <Paths shares={removed} count={removedCount} />
          </div>
        )}
        {keptInsideCount > 0 && (
          <div>
            <label class="check">
              <input type="checkbox" name="inside" defaultChecked />
              {t(
                plural(
                  "Also remove them from {n} item inside that you shared separately",
                  "Also remove them from {n} items inside that you shared separately",
                ),
                { n: keptInsideCount },
              )}
            </label>
            <Paths shares={keptInside} count={keptInsideCount} />
          </div>
        )}
        {keptAbove.length > 0 && (
          <Warning>
            {t("They'll still have access through {folders}. To stop that, remove them there too.", {
              folders: quoteNames(keptAbove.map(getSharedName)),
            })}
          </Warning>
        )}
        {invitations.length > 0 && <InvitationWarning invitations={invitations} />}
        {!!links.publicLinks && (
          <Warning>{t("Your public links to these files will still work for anyone who has them.")}</Warning>
        )}
        <p>{t("Copies they've already made can't be taken back.")}</p>
        {work.isBusy && <p class="hint" role="status">{t("Removing access…")}</p>}
        {!!work.error && <FieldError id="removal-error" error={work.error} />}
      </div>
      <footer>
        <button type="button" class="button" onClick={() => close()}>{t("Cancel")}</button>
        <button type="submit" class="button bad" aria-disabled={work.isBusy}>{t("Remove")}</button>
      </footer>
    </form>
  );
}

async function disableLinks(invitations: AccessGrant[]): Promise<void> {
  for (const { linkId } of invitations) {
    // An earlier attempt may have disabled it already.
    await call("SharingService/EndLink", { linkId }).catch((error) => {
      if (!isError(error, "link_unknown")) throw error;
    });
  }
}

function InvitationWarning({ invitations }: { invitations: AccessGrant[] }): JSX.Element {
  const folders = quoteNames(invitations.map(({ filename = "" }) => filename));
  return (
    <div>
      <Warning>{t("If they have an invitation link to {folders}, they can join again.", { folders })}</Warning>
      <label class="check">
        <input type="checkbox" name="disable" />
        {t(
          plural(
            "Disable {n} invitation link. Other members will keep their access.",
            "Disable {n} invitation links. Other members will keep their access.",
          ),
          { n: invitations.length },
        )}
      </label>
    </div>
  );
}

function quoteNames(names: string[]): string {
  const distinct = [...new Set(names)];
  const quoted = distinct.slice(0, MAX_LISTED).map((name) => t("“{name}”", { name: withoutMarks(name) }));
  const n = distinct.length - quoted.length;
  return formatList(n ? [...quoted, t(plural("{n} other folder", "{n} other folders"), { n })] : quoted);
}

export function Warning({ children }: { children: ComponentChildren }): JSX.Element {
  return (
    <div class="note warn">
      <Icon name="warning" />
      <p>{children}</p>
    </div>
  );
}

function Paths({ shares, count }: { shares: ShareEntry[]; count: number }): JSX.Element {
  const listed = shares.slice(0, MAX_LISTED);
  const n = count - listed.length;
  return (
    <ul class="paths">
      {listed.map(({ shareToken, path }) => (
        <li key={shareToken}>
          <bdi>{path ? withoutMarks(path.slice(1)) : t("an item in the trash")}</bdi>
        </li>
      ))}
      {n > 0 && <li>{t(plural("{n} more item", "{n} more items"), { n })}</li>}
    </ul>
  );
}
