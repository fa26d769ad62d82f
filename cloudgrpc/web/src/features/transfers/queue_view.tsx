/** The upload list at the edge of every page, and the rest of the interface for adding files. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { isOnline } from "../../lib/api.ts";
import { duration, size } from "../../lib/format.ts";
import { fileKind } from "../../lib/kinds.ts";
import { language, type Message, msg, plural, t, translate } from "../../lib/language.ts";
import { useShortage } from "../../lib/storage_needed.ts";
import { isNearlyFull, offer, storage } from "../../lib/session.ts";
import { lazyView } from "../../ui/lazy.tsx";
import { FileName, Icon, IconButton, KindIcon } from "../../ui/parts.tsx";
import { DropZone } from "./picker/drop.tsx";
import { clearFinished, pause, remove, resume, retry } from "./controls.ts";
import { failureText } from "./failures.ts";
import { announcement, changeCount, getUploads, notifyChanged, pace, speed } from "./list.ts";
import type { StorageOptionsProps } from "./storage_options.tsx";
import { summarize, type Summary, visibleUploads } from "./summary.ts";
import type { Upload, UploadState } from "./upload.ts";
import { watchUploads } from "./event_listeners.ts";

const MAX_ROWS = 60;

type Openness = "auto" | "yes" | "no";
const openness = signal<Openness>("auto");
const wideScreen = globalThis.matchMedia?.("(min-width: 56rem)");
if (wideScreen) wideScreen.onchange = notifyChanged;

const StorageOptions = lazyView<typeof import("./storage_options.tsx"), StorageOptionsProps>("StorageOptions");

export function Queue(): JSX.Element {
  useEffect(watchUploads, []);
  return (
    <>
      <p class="sr" role="status">{announcement.value}</p>
      {/* Uploads are mutated in place, and a component only re-renders if its props change, so pass a copy. */}
      {changeCount.value >= 0 && getUploads().length > 0 && <List uploads={[...getUploads()]} />}
      <DropZone />
    </>
  );
}

function List({ uploads }: { uploads: readonly Upload[] }): JSX.Element {
  const sum = summarize(uploads);
  const shortage = useShortage(sum.full ? sum.fullBytes : undefined);
  const [title, text] = headline(sum, uploads.find(({ state }) => state === "held"), shortage?.missingBytes);
  const isOpen = openness.value === "auto" ? wideScreen.matches : openness.value === "yes";
  // on a phone, rendering hidden rows would take more work than the uploads themselves
  const rows = isOpen ? visibleUploads(uploads, MAX_ROWS) : [];
  return (
    <section class="queue" data-open={openness.value} aria-label={t("Uploads")}>
      <header>
        <p>
          <b>{title}</b>
          <span>{text}</span>
        </p>
        <BulkActions sum={sum} uploads={uploads} />
        <button
          type="button"
          class={`button plain ${isOpen ? "" : "turned"}`}
          aria-label={t("Show or hide uploads")}
          aria-expanded={isOpen}
          onClick={() => openness.value = isOpen ? "no" : "yes"}
        >
          <Icon name="down" />
        </button>
      </header>
      {sum.full > 0 && <StorageOptions sum={sum} shortage={shortage} />}
      {sum.done < sum.all && <StitchProgressBar kept={sum.kept} sent={sum.sent} isWaiting={!sum.active} />}
      <ul tabIndex={0} aria-label={t("Uploads")}>
        {rows.map((upload) => <Row key={upload.id} upload={upload} state={upload.state} text={stateText(upload)} />)}
        {uploads.length > rows.length && (
          <li class="rest">
            <small>{t(plural("and {n} more", "and {n} more"), { n: uploads.length - rows.length })}</small>
          </li>
        )}
      </ul>
    </section>
  );
}

export function headline(sum: Summary, held: Upload | undefined, missingBytes?: number): [title: string, text: string] {
  const { all, done, failed, full, active } = sum;
  const kept = percent(sum.kept) === percent(0)
    ? ""
    : t("{done} is already uploaded and won't need to be sent again.", { done: percent(sum.kept) });
  if (active && !isOnline.value) return [t("Waiting for connection"), kept];
  if (active) return [t("Uploading {n} of {all}", { n: done + 1, all }), progressText(sum)];
  if (full) {
    return [
      translate(storageShortageTitle()),
      t(
        plural(
          "{n} file is waiting. You need {size} more storage.",
          "{n} files are waiting. You need {size} more storage.",
        ),
        {
          n: full,
          size: missingBytes ? size(missingBytes) : "…",
        },
      ),
    ];
  }
  if (held) return [stateText(held), t("{done} of {all}", { done, all })];
  if (sum.paused) return [t("Paused"), kept];
  if (failed) {
    return [
      t(plural("{n} file wasn't uploaded", "{n} files weren't uploaded"), { n: failed }),
      t("{done} of {all}", { done, all }),
    ];
  }
  return [t(plural("{n} file uploaded", "{n} files uploaded"), { n: done }), ""];
}

function storageShortageTitle(): Message {
  if (!isNearlyFull()) return msg("Not enough storage");
  if (offer.value?.plan?.endedAt) return msg("Your paid storage has expired");
  return storage.value?.quotaBytes ? msg("Your storage is full") : msg("Not enough storage");
}

/** Format progress as "64% · 0.4 MB/s · 3 min left", or only the percentage until the speed is known. */
function progressText({ kept, left, running }: Summary): string {
  const perSecond = pace.perSecond();
  if (!perSecond || !running) return percent(kept);
  return t("{done} · {speed}/s · {time} left", {
    done: percent(kept),
    speed: size(speed.perSecond()),
    time: duration(left / perSecond),
  });
}

function percent(share: number): string {
  return new Intl.NumberFormat(language.value, { style: "percent" }).format(Math.floor(share * 100) / 100);
}

/** Show the buttons that apply to all uploads. */
function BulkActions({ sum, uploads }: { sum: Summary; uploads: readonly Upload[] }): JSX.Element {
  if (sum.active) return <RowButton icon="pause" name={msg("Pause all")} onClick={() => pause(uploads)} />;
  if (sum.done === sum.all) return <RowButton icon="close" name={msg("Close")} onClick={clearFinished} />;
  return (
    <>
      {sum.paused > 0 && <RowButton icon="play" name={msg("Resume all")} onClick={() => resume(uploads)} />}
      <RowButton
        icon="close"
        name={msg("Remove all")}
        onClick={() => remove(uploads.filter(({ state }) => state !== "done"))}
      />
    </>
  );
}

function RowButton(
  { icon, name, of, onClick }: { icon: string; name: Message; of?: string; onClick: () => void },
): JSX.Element {
  return <IconButton icon={icon} name={of ? `${translate(name)}: ${of}` : translate(name)} onClick={onClick} />;
}

function Row({ upload, state, text }: { upload: Upload; state: UploadState; text: string }): JSX.Element {
  const { name, file, kept, sent } = upload;
  const isPart = state !== "done" && (kept > 0 || sent > 0);
  return (
    <li>
      <KindIcon kind={fileKind(name, file.type)} />
      <div>
        <span class="line">
          <FileName name={name} />
        </span>
        {isPart && <StitchProgressBar kept={kept / file.size} sent={sent / file.size} name={name} />}
        <small class={state === "failed" ? "error" : ""}>{text}</small>
      </div>
      <span class="actions">
        <RowActions upload={upload} state={state} />
      </span>
    </li>
  );
}

function stateText(upload: Upload): string {
  const { state, kept, sent, file, error, batch } = upload;
  if (state === "held") return batch.rules?.holdUp(upload) || t("Waiting");
  if (state === "failed") return failureText(error);
  if (state === "done") return t("Done");
  if (state === "full") return t("Needs {size}", { size: size(file.size) });
  const done = t("{done} of {all}", { done: size(Math.max(kept, sent)), all: size(file.size) });
  if (state === "paused") return kept ? `${t("Paused")} · ${done}` : t("Paused");
  if (!isOnline.value) return t("Waiting for connection");
  return state === "running" && sent ? done : t("Waiting");
}

function RowActions({ upload, state }: { upload: Upload; state: UploadState }): JSX.Element {
  const { name } = upload;
  if (state === "done") {
    return (
      <span class="button plain ok" aria-hidden="true">
        <Icon name="check" />
      </span>
    );
  }
  return (
    <>
      {state === "running" && <RowButton icon="pause" name={msg("Pause")} of={name} onClick={() => pause([upload])} />}
      {state === "paused" && (
        <RowButton
          icon="play"
          name={msg("Continue")}
          of={name}
          onClick={() => resume([upload])}
        />
      )}
      {state === "failed" && <RowButton icon="retry" name={msg("Try again")} of={name} onClick={() => retry(upload)} />}
      {state !== "running" && (
        <RowButton
          icon="close"
          name={msg("Remove")}
          of={name}
          onClick={() => remove([upload])}
        />
      )}
    </>
  );
}

/** Draw a stitched progress bar: dark for bytes the server has confirmed, pale for bytes in transit. */
function StitchProgressBar(
  { kept, sent, name, isWaiting = false }: { kept: number; sent: number; name?: string; isWaiting?: boolean },
): JSX.Element {
  const [dark, pale] = [kept, sent].map((share) => `${Math.min(100, Math.round(share * 100))}%`);
  const meaning = name ? { role: "progressbar" as const, "aria-label": name, "aria-valuenow": parseInt(dark) } : {
    "aria-hidden": true,
  };
  return (
    <svg class="bar thin stitch" {...meaning}>
      <line class="rest" x2="100%" y1="50%" y2="50%" />
      <line class="sent" x2={pale} y1="50%" y2="50%" />
      <line class={isWaiting ? "warn" : ""} x2={dark} y1="50%" y2="50%" />
    </svg>
  );
}
