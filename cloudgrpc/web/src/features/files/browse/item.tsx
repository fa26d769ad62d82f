/** A file or folder in a list, shown as a row or a tile. The list handles its clicks and key presses. */
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { isOnline } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { countdown, shortDate, size, time } from "../../../lib/format.ts";
import { inContext, t } from "../../../lib/language.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { account } from "../../../lib/session.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { Link } from "../../../ui/link.tsx";
import { FileName, Icon, IconButton, KindIcon } from "../../../ui/parts.tsx";
import { rename } from "../actions/changes.ts";
import { selectStem } from "../dialogs/name.tsx";
import { contentUrl, type Entry, entryUrl, isChangeable, isMotionPhoto } from "../entries.ts";
import { useWasInView } from "../thumbnails/in_view.ts";
import { useThumbnail } from "../thumbnails/thumbnail.ts";
import { HAS_MOUSE } from "./layout.ts";
import { getFolderName, isFolderList, listing } from "./listing.ts";
import { renamingId } from "./selection.ts";
import { Marks } from "../audience/marks.tsx";

interface Props {
  entry: Entry;
  /** The item's position in the full list, for screen readers. */
  number: number;
  isTile: boolean;
  isPicked: boolean;
  isCurrent: boolean;
  isRenamed: boolean;
}

const MAX_SVG_THUMBNAIL_BYTES = 128 << 10;

export function Item({ entry, number, isTile, isPicked, isCurrent, isRenamed }: Props): JSX.Element {
  const { id, name, kind, isFolder } = entry;
  const link = {
    href: entryUrl(entry, listing.peek().path),
    title: withoutMarks(name),
    tabIndex: -1,
    draggable: false,
  };
  const label = <FileName name={name} isFolder={isFolder} />;
  const pick = (
    <div class="pick" role="gridcell">
      <input type="checkbox" tabIndex={-1} aria-label={t("Select {name}", { name })} checked={isPicked} />
      {!isTile && <KindIcon kind={kind} />}
      <span class="box">
        <Icon name="check" />
      </span>
    </div>
  );
  const more = (
    <div class="actions" role="gridcell">
      <IconButton icon="more" name={t("More options for {name}", { name })} aria-haspopup="menu" tabIndex={-1} />
    </div>
  );
  const row = {
    "data-id": id,
    "aria-rowindex": number,
    "aria-selected": isPicked,
    tabIndex: isCurrent ? 0 : -1,
    draggable: HAS_MOUSE && !isRenamed && isChangeable(entry), // On touch screens, a long press selects instead.
  };
  if (isTile) {
    // An album's gallery shows photo tiles without their names.
    const isPhoto = kind !== "pdf" && hasThumbnail(entry);
    return (
      <div class={isPhoto ? "tile of-photo" : "tile"} role="row" {...row}>
        <div role="gridcell">
          <Link {...link}>
            <FileThumbnail key={entry.version} entry={entry} />
            <span class="label-row">
              {label}
              <Marks entry={entry} />
            </span>
          </Link>
          {isRenamed ? <NameInput entry={entry} /> : <Snippet entry={entry} />}
        </div>
        {pick}
        {more}
      </div>
    );
  }
  const isToday = entry.modifiedAt.toDateString() === new Date().toDateString();
  const changed = isToday ? time(entry.modifiedAt) : shortDate(entry.modifiedAt);
  const bytes = isFolder && !entry.size ? "" : size(entry.size);
  const where = !isFolderList(listing.peek().path) && getFolderName(entry.parent);
  const author = describeAuthor(entry);
  return (
    <div class="row" role="row" {...row}>
      {pick}
      <div class="name" role="gridcell">
        {isRenamed ? <NameInput entry={entry} /> : (
          <>
            <Link {...link}>
              {label}
              {entry.isFavourite && <Star />}
              <Marks entry={entry} />
              {entry.isHidden && (
                <>
                  <Icon name="hidden" class="s" />
                  <span class="sr">{t("hidden from Photos")}</span>
                </>
              )}
              {where && <bdi class="where">{withoutMarks(where)}</bdi>}
            </Link>
            <span class="under">
              <Marks entry={entry} />
              {[bytes, changed, where, author].filter(Boolean).join(" · ")}
            </span>
            <Snippet entry={entry} />
          </>
        )}
      </div>
      <div class="quiet" role="gridcell">
        {changed}
        {author && (
          <>
            {" · "}
            <bdi class="by" title={entry.author?.email}>{author}</bdi>
          </>
        )}
      </div>
      <div class="quiet num" role="gridcell">{bytes}</div>
      {more}
    </div>
  );
}

/** The text around the words that a search found inside a file, or the place where a photo was taken. */
function Snippet({ entry: { match } }: { entry: Entry }): JSX.Element | null {
  if (!match) return null;
  const parts = match.snippet?.map(({ text = "", isMatch }, index) =>
    isMatch ? <mark key={index}>{text}</mark> : withoutMarks(text)
  );
  return (
    <span class="snippet">
      {(match.page ?? 0) > 1 && `${t("Page {n}", { n: match.page! })} · `}
      {match.isPlace && `${t(inContext("where a photo was taken", "Location"))} · `}
      <bdi>{parts}</bdi>
    </span>
  );
}

/** Say who last changed a file. The user's own changes are only labelled in folders where others work too. */
function describeAuthor({ author, parent }: Entry): string {
  if (author?.name) return withoutMarks(author.name);
  const hasMembers = parent.permission !== "own" || listing.peek().hasMembers;
  return hasMembers && author && author.email === account.value?.email ? t("by you") : "";
}

function Star(): JSX.Element {
  return (
    <>
      <Icon name="star" class="s filled star" />
      <span class="sr">{t("favourite")}</span>
    </>
  );
}

function isSvg(entry: Entry): boolean {
  return entry.mime.startsWith("image/svg");
}

function hasThumbnail(entry: Entry): boolean {
  // The server doesn't render SVGs, so a small SVG is used as its own thumbnail.
  return isSvg(entry) ? entry.size <= MAX_SVG_THUMBNAIL_BYTES : ["picture", "video", "pdf"].includes(entry.kind);
}

/** A file's thumbnail, or its icon if there isn't one. */
export function FileThumbnail({ entry }: { entry: Entry }): JSX.Element {
  const look = useRef<HTMLSpanElement>(null);
  const isWanted = useWasInView(look) && hasThumbnail(entry);
  const thumbnail = useThumbnail(entry.id, entry.version, isWanted && !isSvg(entry));
  const url = isWanted && isSvg(entry) ? contentUrl(entry) : thumbnail;
  const [failed, setFailed] = useState("");
  useLayoutEffect(() => void (isOnline.value && setFailed("")), [isOnline.value]); // Retry after reconnecting.
  return (
    <span ref={look} class="look">
      <KindIcon kind={entry.kind} />
      {url && url !== failed && <img src={url} alt="" draggable={false} onError={() => setFailed(url)} />}
      {entry.isFavourite && <Star />}
      {/* Translators: A badge on a Live Photo, which is a photo with a short video. */}
      {(entry.motions || isMotionPhoto(entry)) && <span class="length">{t("Live")}</span>}
      {entry.kind === "video" && (
        <span class="length">
          {!!entry.media?.durationS && countdown(Math.max(1, Math.round(entry.media.durationS)))}
          <Icon name="play" class="s" />
        </span>
      )}
    </span>
  );
}

/**
 * The inline rename field. Pressing Enter or leaving the field saves the name, and Escape cancels.
 *
 * If the name is rejected after Enter, the field stays open so that the user can correct it.
 */
function NameInput({ entry }: { entry: Entry }): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  const tried = useRef(entry.name);
  const [isRefused, setRefused] = useState(false);
  useLayoutEffect(() => selectStem(input.current, entry.isFolder), []);
  const stopRenaming = () => {
    if (renamingId.value === entry.id) renamingId.value = "";
  };
  useLayoutEffect(() => stopRenaming, []); // The row may disappear during editing.
  const save = async () => {
    const name = input.current?.value.trim();
    if (renamingId.value !== entry.id || !name || name === tried.current || name === entry.name) return stopRenaming();
    tried.current = name;
    try {
      await rename(entry, name);
      stopRenaming();
    } catch (error) {
      toast(errorText(error));
      setRefused(true);
      if (document.activeElement !== input.current) stopRenaming();
    }
  };
  const handleKeyDown = (event: KeyboardEvent) => {
    event.stopPropagation();
    if (event.key === "Escape") stopRenaming();
    if (event.key !== "Enter" || event.isComposing) return;
    event.preventDefault(); // Otherwise, Enter would also submit a dialog that asks about the name.
    save();
  };
  return (
    <input
      ref={input}
      class="input"
      defaultValue={entry.name}
      aria-label={t("New name")}
      aria-invalid={isRefused}
      enterKeyHint="done"
      onKeyDown={handleKeyDown}
      onBlur={save}
    />
  );
}
