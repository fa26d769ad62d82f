/** Before an account is closed, show what other people depend on, and offer to transfer its folders. */
import type { JSX } from "preact";
import { call, type Responses } from "../../../lib/api.ts";
import { describeKind, formatPath } from "../../../lib/dependent_items.ts";
import { size } from "../../../lib/format.ts";
import { plural, t } from "../../../lib/language.ts";
import { useFresh } from "../../../lib/loading.ts";
import { KindIcon } from "../../../ui/parts.tsx";
import { showView } from "../panel/navigation.tsx";
import { joinDetails } from "../views/summary.ts";
import { TransferControl } from "./offering.tsx";

type Dependencies = Responses["SharingService/ListFolderOffers"];

function fetchDependencies(): Promise<Dependencies> {
  return call("SharingService/ListFolderOffers", { withDependentFolders: true });
}

/** Return whether to go on closing the account: either no one depends on its folders, or the user agrees. */
export async function confirmAbandoningFolders(): Promise<boolean> {
  const first = await fetchDependencies();
  if (!first.dependentFolders && !first.dependentItems) return true;
  return !!await showView<boolean>((close) => <DependentFolders first={first} close={close} />);
}

function DependentFolders({ first, close }: { first: Dependencies; close: (isSure?: boolean) => void }): JSX.Element {
  const { data = first, reload } = useFresh(fetchDependencies);
  const { dependentFolders = [], dependentFolderCount = 0, dependentItems = [], dependentItemCount = 0, offers = [] } =
    data;
  const count = dependentFolderCount + dependentItemCount;
  const unlisted = count - dependentFolders.length - dependentItems.length;
  return (
    <>
      <header>
        <h2 tabIndex={-1}>{t("Other people depend on your files")}</h2>
      </header>
      <div class="body transfer" tabIndex={0}>
        <p>
          {t(
            "If you close your account, they'll immediately lose these items, including the files they added. Transfer each folder to one of its editors, and wait until they've accepted.",
          )}
        </p>
        <ul class="items dependent-folders">
          {dependentFolders.map(({ folderId = "", path = "", sizeBytes, memberCount: n = 0, editorEmails = [] }) => (
            <li key={folderId}>
              <KindIcon kind="folder" />
              <div>
                <b>
                  <bdi>{formatPath({ path })}</bdi>
                </b>
                <small>
                  {joinDetails(
                    size(sizeBytes),
                    n ? t(plural("with {n} person", "with {n} people"), { n }) : t("File request"),
                  )}
                </small>
              </div>
              {editorEmails.length
                ? (
                  <TransferControl
                    folder={{
                      folderId,
                      name: path.split("/").pop()!,
                      editors: editorEmails.map((email) => ({ email })),
                    }}
                    offers={offers}
                    reload={reload}
                  />
                )
                : <p class="hint">{t("To transfer this folder, first let someone edit it.")}</p>}
            </li>
          ))}
          {dependentItems.map((item, index) => (
            <li key={index}>
              <KindIcon kind={item.kind === "file" || item.kind === "link" ? "other" : "folder"} />
              <div>
                <b>
                  <bdi>{formatPath(item)}</bdi>
                </b>
                <small>{describeKind(item)}</small>
              </div>
            </li>
          ))}
        </ul>
        {dependentItemCount > 0 && (
          <p class="hint">
            {t(
              "To save files and their links, move them into a folder that you'll transfer. Albums can't be transferred.",
            )}
          </p>
        )}
        {unlisted > 0 && <p>{t(plural("{n} other item", "{n} other items"), { n: unlisted })}</p>}
      </div>
      <footer>
        <button type="button" class="button" onClick={() => close()}>{t("Not now")}</button>
        <button type="button" class={count ? "button bad" : "button main"} onClick={() => close(true)}>
          {t(count ? "Continue anyway" : "Continue")}
        </button>
      </footer>
    </>
  );
}
