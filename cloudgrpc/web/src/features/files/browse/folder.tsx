/** The folder page. */
import type { JSX } from "preact";
import { isError, isOnline } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { size } from "../../../lib/format.ts";
import { fileKind } from "../../../lib/kinds.ts";
import { msg, plural, t, translate } from "../../../lib/language.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { navigate, pathTo } from "../../../lib/router.ts";
import { hasNoShop, startupData, storage } from "../../../lib/session.ts";
import { findManagedTeam, findTeamByManagersFolder, isTeamAddress, withTeamNames } from "../../../lib/teams.ts";
import { Empty } from "../../../ui/loading_states.tsx";
import { lazyView, withLater } from "../../../ui/lazy.tsx";
import { Link } from "../../../ui/link.tsx";
import { FileName, Icon, IconButton, KindIcon } from "../../../ui/parts.tsx";
import { createFolder } from "../actions/changes.ts";
import { getSharingActions } from "../actions/file_actions.tsx";
import { countPublicLinks, PublicMark } from "../audience/marks.tsx";
import { sharedItemUrl } from "../entries.ts";
import { crumbDropHandlers } from "./dragging.ts";
import { LayoutButtons } from "./list_header.tsx";
import { HAS_MOUSE } from "./layout.ts";
import { List } from "./list.tsx";
import { foldersShowingClutter, getFolderName, hasRefreshFailed, listing, refresh } from "./listing.ts";
import { foldersShowingSidecars } from "./queries.ts";
import { offlineCopies } from "../offline_copies.tsx";

type LazyExports = typeof import("../history/history.tsx") & typeof import("./folder_menu.tsx");

const TeamRows = lazyView<typeof import("./team_rows.tsx")>("TeamRowsPage");

const MAX_CRUMBS = 5;
const MAX_SHARES = 3;
/** The pages that don't have their own tab on phones. */
const QUICK_LINKS = [
  { href: "/recent", icon: "clock", name: msg("Recent") },
  { href: "/favourites", icon: "star", name: msg("Favourites") },
  { href: "/trash", icon: "trash", name: msg("Trash") },
] as const;

/** Show the current folder. `addFiles` handles the "Add files" button in an empty folder. */
export function FolderPage({ addFiles }: { addFiles: () => void }): JSX.Element {
  const { error, path, owner } = listing.value;
  return (
    <>
      <FolderHeader />
      {path === "/" && (!isDriveUnused() || offlineCopies.value.isUsed) && (
        <div class="chips tab-only">
          {offlineCopies.value.isUsed && (
            <Link class="button" href="/offline">
              <Icon name="on-device" class="s" />
              {t("Offline")}
            </Link>
          )}
          {QUICK_LINKS.map(({ href, icon, name }) => (
            <Link key={href} class="button" href={href}>
              <Icon name={icon} class="s" />
              {translate(name)}
            </Link>
          ))}
        </div>
      )}
      <Shares />
      {findManagedTeam(owner) && <TeamRows />}
      <ShowSidecarsButton />
      {error
        ? <FolderError error={error} />
        : <List name={t("Files in this folder")} empty={<EmptyFolder addFiles={addFiles} />} />}
    </>
  );
}

/**
 * Return whether the user is viewing their root folder and has nothing stored, as far as we know.
 *
 * Storage usage includes the trash, so someone who has just deleted everything still sees the link to the trash.
 */
function isDriveUnused(): boolean {
  const { path, entries, error } = listing.value;
  return path === "/" && !entries.length && !error && !storage.value?.usedBytes;
}

function FolderHeader(): JSX.Element {
  const { permission, error, id, folder, hasMembers, entries, owner } = listing.value;
  const share = () => folder && getSharingActions([folder])[0].run();
  // An unused drive doesn't show buttons for these pages above the welcome message, so its menu links to them.
  const places = (isDriveUnused() ? QUICK_LINKS : []).map(({ href, icon, name }) => ({
    icon,
    text: translate(name),
    run: () => navigate(href),
  }));
  const tools = (
    <>
      {id && hasMembers && (
        <IconButton
          icon="clock"
          class="only-wide"
          name={t("History")}
          onClick={() =>
            withLater<LazyExports>(({ showHistory }) =>
              showHistory(id, getFolderName(listing.value), findManagedTeam(owner))
            )}
        />
      )}
      {permission !== "read" && entries.length > 0 && (
        <IconButton icon="folder-new" class="only-wide" name={t("New folder")} onClick={createFolder} />
      )}
      <LayoutButtons />
    </>
  );
  return (
    <>
      <div class="head folder-head">
        <Breadcrumbs />
        <div class="buttons">
          {folder
            ? !findTeamByManagersFolder(id) && (
              <button type="button" class="button" aria-label={t("Share this folder")} onClick={share}>
                {t("Share")}
              </button>
            )
            : tools}
          {id !== undefined && !error && (
            <IconButton
              icon="more"
              name={t("Folder options")}
              aria-haspopup="menu"
              onClick={({ currentTarget }) =>
                withLater<LazyExports>((later) => later.openFolderMenu(currentTarget, places))}
            />
          )}
        </div>
      </div>
      {folder && (
        <div class="head folder-head">
          <div>
            <AudienceLine share={share} />
          </div>
          <div class="buttons">{tools}</div>
        </div>
      )}
    </>
  );
}

function AudienceLine({ share }: { share: () => void }): JSX.Element | null {
  const { audience, owner } = listing.value;
  if (!audience || !isOnline.value || hasRefreshFailed.value) return null;
  const { people, invitationLinks } = audience;
  const isPublic = countPublicLinks(audience) > 0;
  if (!(people || invitationLinks || isPublic)) return null;
  // The server's count leaves out the user, and includes the owner even if that's a team.
  const members = people && t(plural("{n} member", "{n} members"), { n: isTeamAddress(owner) ? people : people + 1 });
  return (
    <button type="button" class="hint shared-with" onClick={share}>
      {isPublic ? <PublicMark /> : <Icon name="people" class="s" />}
      {[members, invitationLinks && t("invitation link")].filter(Boolean).join(" · ")}
    </button>
  );
}

/**
 * Show a button that reveals the folder's sidecar files.
 *
 * They're hidden by default because Google and photo editors save one next to each photo, which would fill every other
 * row.
 */
function ShowSidecarsButton(): JSX.Element | null {
  const { path, sideFileCount } = listing.value;
  if (!sideFileCount) return null;
  const show = () => {
    foldersShowingSidecars.add(path);
    refresh();
  };
  return (
    <div class="buttons">
      <button type="button" class="button plain" onClick={show}>
        {t(plural("Show {n} sidecar file (.json, .xmp)", "Show {n} sidecar files (.json, .xmp)"), { n: sideFileCount })}
      </button>
    </div>
  );
}

function Shares(): JSX.Element | null {
  const { shares = [], hasWaitingShares } = listing.value;
  if (!shares.length && !hasWaitingShares) return null;
  if (!shares.length) { // A heading would look like it belonged to the user's own files.
    return (
      <div class="note">
        <Icon name="people" />
        <p>{t("Someone wants to share files with you.")}</p>
        <Link class="button" href="/shared">{t("View requests")}</Link>
      </div>
    );
  }
  return (
    <section class="received" aria-labelledby="received">
      <h2 id="received">{t("Shared with you")}</h2>
      <Link href="/shared">{t(hasWaitingShares ? "View requests" : "Show all")}</Link>
      <ul>
        {shares.filter(({ fileId }) => !findTeamByManagersFolder(fileId)).slice(0, MAX_SHARES).map((share) => (
          <li key={share.shareToken}>
            <Link href={sharedItemUrl(share)}>
              <KindIcon kind={share.isFolder ? "folder" : fileKind(share.filename ?? "")} />
              <span>
                <span class="label-row">
                  <FileName name={share.filename ?? ""} isFolder={!!share.isFolder} />
                </span>
                <small title={withTeamNames(share.sharedByEmail ?? "")}>
                  {isTeamAddress(share.sharedByEmail) && share.filename === share.sharedByName
                    ? t("Team")
                    : share.sharedByName || withTeamNames(share.sharedByEmail ?? "")}
                </small>
              </span>
            </Link>
          </li>
        ))}
      </ul>
    </section>
  );
}

function Breadcrumbs(): JSX.Element {
  const here = listing.value;
  const above = here.names.map((_, depth) => ({ ...here, names: here.names.slice(0, depth) }));
  const team = findTeamByManagersFolder(here.base.split("/")[2]);
  if (team) above.unshift({ ...here, base: `/shared/${team.folderId}`, names: [], top: team.name });
  if (here.top) above.unshift({ ...here, base: "/shared", names: [], top: "" });
  return (
    <nav class="crumbs" aria-label={t("Folder path")}>
      <ol>
        {above.slice(-MAX_CRUMBS).map((folder) => (
          <li key={pathTo(folder.names, folder.base)}>
            <Link
              href={pathTo(folder.names, folder.base)}
              title={withoutMarks(getFolderName(folder))}
              {...folder.base === here.base && crumbDropHandlers(folder)}
            >
              <Icon name="back" class="up turns" />
              <bdi class="to">{withoutMarks(getFolderName(folder))}</bdi>
            </Link>
            <Icon name="next" class="s turns" />
          </li>
        ))}
        <li>
          <h1>
            <bdi>{withoutMarks(getFolderName(here))}</bdi>
          </h1>
        </li>
      </ol>
    </nav>
  );
}

/** The welcome message shown in the root folder of a new drive. */
function Welcome({ addFiles }: { addFiles: () => void }): JSX.Element {
  const quota = storage.value?.quotaBytes;
  const isFree = quota === Number(startupData.newAccountBytes) && !hasNoShop.value;
  return (
    <Empty icon="photos">
      <h2>{t("Welcome")}</h2>
      <p>
        {!!quota &&
          t(isFree ? "You have {size} of free storage." : "You have {size} of storage.", { size: size(quota) })} {t(
            HAS_MOUSE
              ? "Drop or paste files here, or choose files to upload."
              : "Your photos stay safe here, even if you lose your phone.",
          )}
      </p>
      <div class="buttons">
        {!HAS_MOUSE && <Link class="button main" href="/backup">{t("Back up this phone")}</Link>}
        <button type="button" class={HAS_MOUSE ? "button main" : "button"} onClick={addFiles}>{t("Add files")}</button>
        {HAS_MOUSE && <Link class="button" href="/backup">{t("Back up photos")}</Link>}
      </div>
    </Empty>
  );
}

function EmptyFolder({ addFiles }: { addFiles: () => void }): JSX.Element | null {
  if (listing.value.sideFileCount) return null;
  const { path, clutterCount } = listing.value;
  if (path === "/") return <Welcome addFiles={addFiles} />;
  const showClutter = () => {
    foldersShowingClutter.add(path);
    refresh();
  };
  return (
    <Empty icon="folder">
      <h2>{t(clutterCount ? "This folder only contains system files" : "This folder is empty")}</h2>
      {!!clutterCount && (
        <button type="button" class="button plain" onClick={showClutter}>{t("Show system files")}</button>
      )}
      {listing.value.permission === "read" ? <p>{t("You can view this folder, but you can't edit it.")}</p> : (
        <>
          <p>
            {t(
              HAS_MOUSE
                ? "Drop or paste files here, or choose files to upload."
                : "Add photos and files from this phone.",
            )}
          </p>
          <div class="buttons">
            <button type="button" class="button main" onClick={addFiles}>
              <Icon name="plus" />
              {t("Add files")}
            </button>
            <button type="button" class="button" onClick={createFolder}>{t("New folder")}</button>
          </div>
        </>
      )}
    </Empty>
  );
}

function FolderError({ error }: { error: unknown }): JSX.Element {
  return (
    <div role="alert">
      <Empty icon="warning">
        <h2>{t("Couldn't open this folder")}</h2>
        <p>{errorText(error)}</p>
        {isError(error, "not_found")
          ? <Link class="button main" href="/">{t("Open my files")}</Link>
          : (
            <button type="button" class="button main" onClick={refresh}>
              <Icon name="retry" />
              {t("Try again")}
            </button>
          )}
      </Empty>
    </div>
  );
}
