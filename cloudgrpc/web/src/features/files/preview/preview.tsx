/** The file preview page, with navigation to the previous and next file. */
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { call, isError, isGone, isOnline } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { address, closeFile, navigate, parse, pathTo } from "../../../lib/router.ts";
import { shortDateTime } from "../../../lib/format.ts";
import { Shown } from "../../../ui/loading_states.tsx";
import { siteName } from "../../../ui/brand.tsx";
import { Link } from "../../../ui/link.tsx";
import { FileName, Icon, IconButton } from "../../../ui/parts.tsx";
import { moveToTrash } from "../actions/changes.ts";
import { download } from "../actions/download.ts";
import { getFavouriteAction, getSharingActions, openOtherActions, startRenaming } from "../actions/file_actions.tsx";
import { listing, refreshCount, shownEntries } from "../browse/listing.ts";
import { selection } from "../browse/selection.ts";
import { getMonthKey, getPhotoIndex } from "../browse/timeline.ts";
import { loadVisibleRange } from "../browse/timeline_queries.ts";
import {
  editorUrl,
  type Entry,
  entryUrl,
  fromFoundEntry,
  isChangeable,
  isMotionPhoto,
  pictureUrl,
} from "../entries.ts";
import { Caption, editCaption, usePhotoDetails } from "./caption.tsx";
import { Content } from "./content.tsx";
import { Details, formatTakenAt } from "./details.tsx";
import { useViewedVersion } from "./kept_copy.ts";
import { getPrintActions, handlePrintKey } from "./printing.tsx";
import { useSwiping } from "./swiping.ts";
import { MotionVideo } from "./video.tsx";
import { isEditable, isSmall } from "./views.ts";
import { isCopyOutdated, offlineCopies } from "../offline_copies.tsx";
import { useTransferredFile } from "../transferred_files.ts";

const NEARBY_PHOTO_COUNT = 20; // number of photos to list on each side of the current photo
/** Icons of the actions that have their own button on this page and are therefore left out of its menu. */
const BUTTON_ICONS = ["download", "star", "trash"];

export function PreviewPage(): JSX.Element {
  const { parts: [id = ""], query } = address.value;
  const { months, path, offlineAt } = listing.value;
  const files = shownEntries.value.filter(({ isFolder }) => !isFolder);
  const at = files.findIndex((file) => file.id === id);
  const loaded = useLoaded(() => at < 0 ? fetchEntry(id) : Promise.resolve(undefined), `${id} ${at < 0}`);
  const copy = isGone(loaded.error) ? undefined : offlineCopies.value.files.get(id);
  const entry = at < 0 ? loaded.data ?? copy : files[at];
  // Lists on the storage and offline pages don't use `listing`, so only the URL identifies them.
  const otherList = /^\/(storage\/|offline$)/.test(query.get("in") ?? "") && query.get("in");
  const back = path || otherList || (entry ? pathTo(entry.parent.names, entry.parent.base) : "/");
  const requested = Number(query.get("version"));
  const viewed = useViewedVersion({ entry, copy, requested, isConfirmed: at < 0 ? !!loaded.data : !offlineAt });
  const isReadOnly = !!viewed?.offline && !isOnline.value;
  const getPosition = (index: number) => months ? getPhotoIndex(months, files[index]) : index;
  /** The photo timeline is only partly loaded, so the next entry in the list may not be the next photo. */
  const neighbour = (by: number) =>
    at >= 0 && files[at + by] && getPosition(at + by) === getPosition(at) + by ? files[at + by] : undefined;
  const show = (file?: Entry) => file && navigate(entryUrl(file, back), { replace: true });
  const [direction, setDirection] = useState(0);
  const step = (by: number) => {
    setDirection(by);
    show(neighbour(by));
  };
  const [isBare, setBare] = useState(false);
  const { pulled, handlers } = useSwiping(step, () => setBare(!isBare));
  const { caption, motion, reload: reloadCaption } = usePhotoDetails(entry);
  const [isLive, setLive] = useState(false);
  useLayoutEffect(() => setLive(false), [id]);

  const last = useRef({ id, at });
  const gone = useRef({ id: "", replacedBy: "" });
  const returned = gone.current.replacedBy === id ? files.find((file) => file.id === gone.current.id) : undefined;
  useLayoutEffect(() => {
    if (!returned) return;
    gone.current = { id: "", replacedBy: "" };
    show(returned); // restored by Undo
  }, [returned?.id]);
  useLayoutEffect(() => {
    // The file was deleted or moved, so show its neighbour instead.
    if (at < 0 && last.current.id === id && last.current.at >= 0) {
      const next = files.at(Math.min(last.current.at, files.length - 1));
      gone.current = { id, replacedBy: next?.id ?? "" };
      if (next) show(next);
      else navigate(back, { replace: true });
    }
    last.current = { id, at };
    if (at >= 0) selection.value = { ...selection.value, current: id };
  }, [id, at]);
  useEffect(() => {
    // A URL copied from the owner's browser names a list under the owner's /files. For anyone else, redirect to the
    // same file under /shared.
    const { parent, parentId } = loaded.data ?? {};
    if (loaded.data && parent?.permission !== "own" && parse(query.get("in") ?? "/shared").place === "files") {
      navigate(entryUrl(loaded.data, parentId ? `/shared/${parentId}` : "/shared"), { replace: true });
    }
  }, [loaded.data]);
  useTransferredFile(id, loaded.error, (fileId) => `/preview/${fileId}`);
  useEffect(() => void (loaded.data && loaded.reload()), [refreshCount.value]);
  useEffect(() => void (loaded.data && isError(loaded.error, "not_found") && navigate(back, { replace: true })), [
    loaded.error,
  ]);
  useEffect(() => {
    const month = entry && months?.find(({ key }) => key === getMonthKey(entry));
    if (!month) return;
    const skip = month.entries.findIndex((one) => one.id === id);
    loadVisibleRange({
      month: month.key,
      from: skip - NEARBY_PHOTO_COUNT,
      to: (skip < 0 ? month.count : skip) + NEARBY_PHOTO_COUNT,
    });
  }, [entry?.id, months]);
  useEffect(() => void (entry && (document.title = `${withoutMarks(entry.name)} – ${siteName}`)));
  useKeys(viewed, {
    ArrowLeft: () => step(-1),
    ArrowRight: () => step(1),
    Escape: () => closeFile(back),
    ...entry && !isReadOnly && isChangeable(entry) &&
      { F2: () => startRenaming(entry), Delete: () => moveToTrash([entry]) },
  });

  const close = (event: MouseEvent) => {
    event.preventDefault();
    closeFile(back);
  };
  const isOfPhotos = path.startsWith("/photos");
  const all = months?.reduce((sum, { count }) => sum + count, 0) ?? files.length;
  return (
    <div class={`preview ${isBare && entry?.kind === "picture" ? "bare" : ""}`}>
      <header>
        <Link
          class="button plain"
          href={back}
          onClick={close}
          aria-label={t(isOfPhotos ? "Back to photos" : "Back to folder")}
        >
          <Icon name="back" class="turns" />
        </Link>
        <h1 title={entry?.name} aria-live="polite">
          {isOfPhotos && entry?.media && <span>{formatTakenAt(entry.media)}</span>}
          <FileName name={entry?.name ?? t("Details")} />
          {viewed?.offline && (
            <small class="quiet small">
              {t(isCopyOutdated(id, entry) ? "Outdated offline copy · {when}" : "Offline copy · {when}", {
                when: shortDateTime(new Date(viewed.offline.checkedAt)),
              })}
            </small>
          )}
        </h1>
        {at >= 0 && <span class="quiet small only-big">{t("{n} of {all}", { n: getPosition(at) + 1, all })}</span>}
        {isReadOnly && viewed.offline?.hasOriginal && (
          <IconButton
            icon="download"
            name={t("Download")}
            onClick={() => download([viewed])}
          />
        )}
        {viewed && !isReadOnly && (
          <>
            <Tools
              entry={viewed}
              isNewest={viewed.version === entry?.version}
              toggleLive={motion || isMotionPhoto(viewed) ? () => setLive(!isLive) : undefined}
            />
            <IconButton icon="download" name={t("Download")} onClick={() => download([viewed])} />
            <IconButton
              icon="more"
              name={t("More")}
              aria-haspopup="menu"
              onClick={(event) =>
                openOtherActions(
                  event.currentTarget,
                  [viewed],
                  ({ icon }) => BUTTON_ICONS.includes(icon) || icon === getSharingActions([viewed])[0].icon,
                  getPrintActions(viewed),
                )}
            />
          </>
        )}
      </header>
      <main class="stage" id="main" {...handlers}>
        <div key={id} class="slide" style={{ "--from": direction, translate: `${pulled}px` }}>
          <Shown of={{ ...loaded, data: viewed }}>
            {(file) =>
              isLive && motion
                ? <Content key={motion.id} entry={motion} onPlayed={() => setLive(false)} />
                : isLive && file
                ? <MotionVideo entry={file} onPlayed={() => setLive(false)} />
                : file && <Content key={`${file.version} ${!!file.offline}`} entry={file} />}
          </Shown>
        </div>
        <Caption {...caption} />
        {neighbour(-1) && <IconButton icon="back" class="turn prev" name={t("Previous")} onClick={() => step(-1)} />}
        {neighbour(1) && <IconButton icon="next" class="turn after" name={t("Next")} onClick={() => step(1)} />}
        {direction !== 0 && <PrefetchPreview entry={neighbour(direction)} />}
      </main>
      {entry && viewed && (
        <Details
          key={id}
          entry={viewed.offline && !requested ? viewed : entry}
          viewed={viewed.version}
          hasVersions={!isReadOnly}
          back={back}
          changed={loaded.reload}
        >
          <Caption {...caption} />
          {caption && entry.parent.permission === "own" && (
            <button
              type="button"
              class="button"
              onClick={() => editCaption(caption).then(reloadCaption)}
            >
              {t("Edit caption")}
            </button>
          )}
        </Details>
      )}
    </div>
  );
}

interface ToolsProps {
  entry: Entry;
  isNewest: boolean;
  /** Only set for Live Photos and Motion Photos. */
  toggleLive: (() => void) | undefined;
}

/** Toolbar with the most common actions for the current file. On phones it's at the bottom of the screen. */
function Tools({ entry, isNewest, toggleLive }: ToolsProps): JSX.Element {
  const [share] = getSharingActions([entry]);
  const showDetails = () =>
    scrollY ? scrollTo(0, 0) : document.querySelector("aside")?.scrollIntoView({ block: "end" });
  const tools = [
    isNewest && isEditable(entry) &&
    { icon: "rename", text: t("Edit"), run: () => navigate(editorUrl(entry.id, listing.value.path)) },
    isNewest && toggleLive && { icon: "play", text: t("Live"), run: toggleLive },
    share && { ...share, text: share.short ?? share.text },
    { ...getFavouriteAction([entry]), text: t("Favourite") },
    { icon: "info", text: t("Details"), run: showDetails },
    isChangeable(entry) && { icon: "trash", text: t("Delete"), run: () => moveToTrash([entry]) },
  ];
  return (
    <div class="tools">
      {tools.filter((tool) => !!tool).map(({ icon, text, run }) => (
        <button
          key={icon}
          type="button"
          class={`button plain ${icon === "info" ? "tab-only" : ""}`}
          title={text}
          aria-pressed={icon === "star" ? entry.isFavourite : undefined}
          onClick={run}
        >
          <Icon name={icon} class={icon === "star" && entry.isFavourite ? "filled" : ""} />
          <span>{text}</span>
        </button>
      ))}
    </div>
  );
}

/** Prefetch the next picture's preview while the user steps through pictures, unless data saver is on. */
function PrefetchPreview({ entry }: { entry: Entry | undefined }): JSX.Element | null {
  const savesData = (navigator as { connection?: { saveData: boolean } }).connection?.saveData;
  if (savesData || !entry?.media?.hasPreview || isSmall(entry) || offlineCopies.value.files.has(entry.id)) return null;
  return <img key={entry.id} hidden alt="" fetchPriority="low" src={pictureUrl(entry, "preview")} />;
}

/** Fetch a file that isn't in any listing, because it was shared on its own or its URL was opened directly. */
async function fetchEntry(id: string): Promise<Entry> {
  const found = await call("FileService/ResolvePath", { folderId: id });
  return fromFoundEntry(found);
}

function useKeys(viewed: Entry | undefined, keys: Record<string, () => unknown>): void {
  useLayoutEffect(() => {
    const handleKeyDown = (event: KeyboardEvent) => {
      if (viewed) handlePrintKey(event, viewed);
      const hasOwnKeys = (event.target as Element).closest("dialog, [role=menu], input, video, audio");
      // arrow keys scroll the sheet
      if (event.key.startsWith("Arrow") && (event.target as Element).closest(".sheets article")) return;
      if (!hasOwnKeys && !event.altKey && !event.metaKey && !event.repeat) keys[event.key]?.();
    };
    addEventListener("keydown", handleKeyDown);
    return () => removeEventListener("keydown", handleKeyDown);
  });
}
