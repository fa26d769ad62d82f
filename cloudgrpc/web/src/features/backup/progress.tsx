/** The progress screen for a running backup, shown instead of the upload list. */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { isOnline } from "../../lib/api.ts";
import { duration, size } from "../../lib/format.ts";
import { fileKind } from "../../lib/kinds.ts";
import { plural, t } from "../../lib/language.ts";
import { useShortage } from "../../lib/storage_needed.ts";
import { FileName, KindIcon } from "../../ui/parts.tsx";
import { changeCount, failureText, headline, pace, remove, retry, summarize } from "../transfers/index.ts";
import { StorageOptions } from "../transfers/later.ts";
import { sentToday } from "./allowance.ts";
import { Button, Note, Progress } from "./parts.tsx";
import { listBackupUploads, setPaused, type Tally } from "./active_backup.ts";

const PREVIEW_INTERVAL_MS = 1500; // decoding every photo would slow down a low-end phone
const MAX_PREVIEW_BYTES = 16 << 20;

export function BackupProgress({ tally }: { tally: Tally }): JSX.Element {
  const [left, done] = [tally.left, tally.safe + tally.added];
  const all = changeCount.value >= 0 ? listBackupUploads() : [];
  const open = all.filter(({ state }) => state !== "done");
  const failed = open.filter(({ state }) => state === "failed");
  const sum = summarize(all);
  const shortage = useShortage(sum.full ? sum.fullBytes : undefined);
  const current = open.find(({ state }) => state === "running") ?? open[0];
  const isMoving = isOnline.value && (sum.active > 0 || !open.length);
  const [why, more] = open.length
    ? headline(sum, open.find(({ state }) => state === "held"), shortage?.missingBytes)
    : [t("Waiting for connection")];
  const perSecond = isMoving && pace.perSecond();
  const isPaused = isOnline.value && !sum.active && sum.paused > 0 && !sum.full;
  const onlyFailed = failed.length > 0 && failed.length === open.length;
  return (
    <div class="stack running">
      {current && <UploadPreview file={current.file} />}
      <p class="figure">
        <b>{t(plural("{n} item left to upload", "{n} items left to upload"), { n: left })}</b>
        {isMoving && !all.length
          ? t("Comparing with your drive…")
          : isPaused
          ? why
          : t("{n} in your drive", { n: done })}
      </p>
      <Progress name={t("Back up")} share={(done + Math.max(0, sum.kept * sum.all - sum.done)) / (done + left)} />
      <div class="outcome" role="status">
        {!isMoving && !isPaused && !onlyFailed && (
          <Note kind="warn" icon={sum.full ? "warning" : "clock"}>
            <b>{why}</b>
            {sum.full > 0 && more}
          </Note>
        )}
        {failed.length > 0 && (
          <Note
            kind="bad"
            icon="warning"
            paths={failed.map(({ path }) => path)}
            action={<Button onClick={() => failed.forEach(retry)}>{t("Try again")}</Button>}
          >
            <b>{t(plural("{n} item wasn't uploaded.", "{n} items weren't uploaded."), { n: failed.length })}</b>
            {failureText(failed[0].error)}
          </Note>
        )}
      </div>
      <StorageOptions sum={sum} shortage={shortage} />
      {open.length > 0 && (
        <>
          <dl>
            {/* Translators: The amount of data left to upload. */}
            <dt>{t("Remaining")}</dt>
            <dd>
              {size(open.reduce((bytes, { file, kept }) => bytes + file.size - kept, 0))}
              {!!perSecond && ` · ${duration(sum.left / perSecond)}`}
            </dd>
            <dt>{t("Data used today")}</dt>
            <dd>{size(sentToday.value)}</dd>
          </dl>
          <div class="buttons">
            {sum.active > 0 && <Button icon="pause" onClick={() => setPaused(true)}>{t("Pause")}</Button>}
            {!sum.active && sum.paused > 0 && (
              <Button icon="play" isMain onClick={() => setPaused(false)}>{t("Continue")}</Button>
            )}
            <Button onClick={() => remove(listBackupUploads().filter(({ state }) => state !== "done"))}>
              {t("Stop")}
            </Button>
          </div>
        </>
      )}
    </div>
  );
}

/** A preview of the photo being uploaded. It comes from the local file, so it doesn't use any data. */
function UploadPreview({ file: newest }: { file: File }): JSX.Element {
  const [file, setFile] = useState(newest);
  const [url, setUrl] = useState("");
  const latest = useRef(newest);
  latest.current = newest;
  useEffect(() => {
    const timer = setInterval(() => setFile(latest.current), PREVIEW_INTERVAL_MS);
    return () => clearInterval(timer);
  }, []);
  useEffect(() => {
    const isShown = /^image\/(jpeg|png|webp|gif|avif)$/.test(file.type) && file.size <= MAX_PREVIEW_BYTES;
    const made = isShown ? URL.createObjectURL(file) : "";
    setUrl(made);
    return () => URL.revokeObjectURL(made);
  }, [file]);
  return (
    <figure class="going">
      {url ? <img src={url} alt="" decoding="async" onError={() => setUrl("")} /> : (
        <div>
          <KindIcon kind={fileKind(file.name, file.type)} />
        </div>
      )}
      <figcaption class="label-row">
        <FileName name={file.name} />
      </figcaption>
    </figure>
  );
}
