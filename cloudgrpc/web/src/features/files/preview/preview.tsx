/** The page that shows one file, with the way to the previous and the next one. */
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { call } from "../../../lib/api.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { withoutMarks } from "../../../lib/marks.ts";
import { address, go, pathTo } from "../../../lib/router.ts";
import { Shown } from "../../../ui/answers.tsx";
import { siteName } from "../../../ui/brand.tsx";
import { Link } from "../../../ui/link.tsx";
import { FileName, Icon, IconButton } from "../../../ui/parts.tsx";
import { remove } from "../actions/changes.ts";
import { download } from "../actions/download.ts";
import { beginRenaming, openActions } from "../actions/offered.tsx";
import { listing, shown } from "../browse/listing.ts";
import { selection } from "../browse/selection.ts";
import { addressOf, type Entry, entryOf, isChangeable, namesIn, OWN, type Permission } from "../entries.ts";
import { Content } from "./content.tsx";
import { Details } from "./details.tsx";
import { t } from "./words.ts";

export function PreviewPage(): JSX.Element {
  const { parts: [id = ""], query } = address.value;
  const files = shown.value.filter(({ isFolder }) => !isFolder);
  const at = files.findIndex((file) => file.id === id);
  const loaded = useLoaded(() => at < 0 ? read(id) : Promise.resolve(undefined), `${id} ${at < 0}`);
  const entry = at < 0 ? loaded.data : files[at];
  const back = listing.value.path || (entry ? pathTo(entry.parent.names, entry.parent.base) : "/");
  const show = (file?: Entry) => file && go(addressOf(file, back), { replace: true });
  const step = (by: number) => at >= 0 && show(files[at + by]);
  const viewed = entry && { ...entry, version: Number(query.get("version")) || entry.version };

  const last = useRef({ id, at });
  useLayoutEffect(() => {
    // The file was deleted or moved away, so its neighbour takes its place.
    if (at < 0 && last.current.id === id && last.current.at >= 0) {
      if (files.length) show(files[Math.min(last.current.at, files.length - 1)]);
      else go(back, { replace: true });
    }
    last.current = { id, at };
    if (at >= 0) selection.value = { ...selection.value, current: id };
  }, [id, at]);
  useEffect(() => void (entry && (document.title = `${withoutMarks(entry.name)} – ${siteName}`)));
  useKeys({
    ArrowLeft: () => step(-1),
    ArrowRight: () => step(1),
    Escape: () => go(back),
    ...entry && isChangeable(entry) && { F2: () => beginRenaming(entry), Delete: () => remove([entry]) },
  });

  return (
    <div class="preview">
      <header>
        <Link class="button plain" href={back} aria-label={t("Back to the folder")}>
          <Icon name="back" class="turns" />
        </Link>
        <h1 title={entry?.name} aria-live="polite">
          <FileName name={entry?.name ?? t("Details")} />
        </h1>
        {at >= 0 && <span class="quiet small only-big">{t("{n} of {all}", { n: at + 1, all: files.length })}</span>}
        {viewed && (
          <>
            <IconButton icon="download" name={t("Download")} onClick={() => download([viewed])} />
            <IconButton
              icon="more"
              name={t("More")}
              aria-haspopup="menu"
              onClick={(event) => openActions(event.currentTarget, [viewed])}
            />
          </>
        )}
      </header>
      <main class="stage" id="main">
        <Shown of={{ ...loaded, data: viewed }}>
          {(file) => file && <Content key={`${id} ${file.version}`} entry={file} step={step} />}
        </Shown>
        {at > 0 && <IconButton icon="back" class="turn prev" name={t("Previous")} onClick={() => step(-1)} />}
        {at >= 0 && at < files.length - 1 && (
          <IconButton
            icon="next"
            class="turn after"
            name={t("Next")}
            onClick={() => step(1)}
          />
        )}
      </main>
      {entry && viewed && (
        <Details
          key={id}
          entry={entry}
          viewed={viewed.version}
          back={back}
          changed={loaded.reload}
        />
      )}
    </div>
  );
}

/** Read a file that no list has: it is shared by itself, or its address was opened directly. */
async function read(id: string): Promise<Entry> {
  const { file, folder, path, permission } = await call("FileService/ResolvePath", { folderId: id });
  const place = permission === "own" ? { names: namesIn(path).slice(0, -1) } : { base: "/shared" };
  return entryOf({ ...file, ...folder }, { ...OWN, ...place, permission: permission as Permission });
}

function useKeys(keys: Record<string, () => unknown>): void {
  useLayoutEffect(() => {
    const pressed = (event: KeyboardEvent) => {
      const hasOwnKeys = (event.target as Element).closest("dialog, [role=menu], video, audio");
      if (!hasOwnKeys && !event.altKey && !event.metaKey && !event.repeat) keys[event.key]?.();
    };
    addEventListener("keydown", pressed);
    return () => removeEventListener("keydown", pressed);
  });
}
