/** Video player. Plays the smaller copy if there is one, otherwise the original. */
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { size } from "../../../lib/format.ts";
import { msg, t, translate } from "../../../lib/language.ts";
import { type CopyState, switchSource, watchCopy } from "../../../lib/video_copies.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { contentUrl, type Entry, pictureUrl } from "../entries.ts";
import { NoPreview } from "./placeholders.tsx";

const PREPARING_MESSAGE = msg("We're preparing a smaller version that plays on any phone and on slow connections.");
const UNPLAYABLE_MESSAGE = msg("Your browser can't play this video. Download it and open it in a video player.");

interface Props {
  entry: Entry;
  /** Check that the file can be fetched. If it can, a playback error must be caused by its format. */
  isReadable: () => Promise<boolean>;
  onPlayed: (() => void) | undefined;
}

export function Video({ entry, isReadable, onPlayed }: Props): JSX.Element | null {
  const [original, copy] = [
    entry.offline?.videoUrl ?? contentUrl(entry),
    `/videos/${entry.id}?version=${entry.version}`,
  ];
  const [state, setState] = useState<CopyState | undefined>(entry.offline && "none");
  const [isPlayed, setPlayed] = useState(false);
  const [wantsOriginal, setWantsOriginal] = useState(false);
  const [failed, setFailed] = useState<string[]>([]);
  const player = useRef<HTMLVideoElement>(null);
  const isWanted = isPlayed || failed.length > 0;
  const playsOfflineCopy = !!entry.offline && !failed.length;
  useEffect(
    () => state === "ready" || playsOfflineCopy ? undefined : watchCopy(`${copy}&play=${Number(isWanted)}`, setState),
    [isWanted, playsOfflineCopy],
  );
  const sources = state !== "ready" ? [original] : wantsOriginal ? [original, copy] : [copy, original];
  const src = state && sources.find((one) => !failed.includes(one));
  useLayoutEffect(() => void (src && switchSource(player.current!, src)), [src]);
  if (!state) return null;
  if (!src) {
    return <NoPreview entry={entry} words={translate(state === "waiting" ? PREPARING_MESSAGE : UNPLAYABLE_MESSAGE)} />;
  }

  const fail = () => setFailed((last) => [...last, src]);
  const poster = entry.media?.hasPreview ? pictureUrl(entry, "preview") : undefined;
  return (
    <>
      <video
        ref={player}
        controls
        playsInline
        autoPlay={!!onPlayed}
        onEnded={onPlayed}
        aria-label={entry.name}
        poster={poster}
        preload={poster ? "none" : "metadata"}
        onPlay={() => setPlayed(true)}
        onError={async () => await isReadable() && fail()}
        // A browser that doesn't support the video codec would play only the audio.
        onLoadedMetadata={({ currentTarget }) => entry.media?.width && !currentTarget.videoWidth && fail()}
      />
      {state === "waiting" && <p class="original over" role="status">{translate(PREPARING_MESSAGE)}</p>}
      {src === copy && !failed.length && (
        <button
          type="button"
          class="button original over"
          onClick={() => setWantsOriginal(true)}
        >
          {t("View original ({size})", { size: size(entry.size) })}
        </button>
      )}
    </>
  );
}

/** Play the video inside a Motion Photo once. The photo stays visible while the gateway prepares it. */
export function MotionVideo({ entry, onPlayed }: { entry: Entry; onPlayed: () => void }): JSX.Element {
  const fail = () => {
    toast(t("Couldn't play this photo's video."));
    onPlayed();
  };
  return (
    <video
      src={`/motions/${entry.id}?version=${entry.version}`}
      poster={pictureUrl(entry, "preview")}
      controls
      playsInline
      autoPlay
      aria-label={entry.name}
      onEnded={onPlayed}
      onError={fail}
    />
  );
}
