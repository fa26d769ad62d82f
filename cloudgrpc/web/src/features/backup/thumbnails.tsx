/** Thumbnails of files on this device. They're generated locally, so they don't use any data. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { fileKind } from "../../lib/kinds.ts";
import { plural, t } from "../../lib/language.ts";
import { FileName, KindIcon } from "../../ui/parts.tsx";
import { runInWorker } from "../transfers/index.ts";

// A low-end phone takes up to a second to decode a photo, so thumbnails are shown a few at a time.
const INITIAL_COUNT = 6;
const SHOW_MORE_COUNT = 12;

interface ThumbnailFile {
  file: File;
  path: string;
  mark: string;
}

/** Show a list of thumbnails. `action` renders the button below each one. */
export function Thumbnails<One extends ThumbnailFile>(
  { files, action }: { files: One[]; action?: (one: One) => ComponentChildren },
): JSX.Element {
  const [count, setCount] = useState(INITIAL_COUNT);
  return (
    <div class="thumbnails">
      <ul>
        {files.slice(0, count).map((one) => (
          <li key={`${one.path} ${one.mark}`}>
            <Thumbnail file={one.file} />
            <span class="label-row">
              <FileName name={one.file.name} />
            </span>
            {action?.(one)}
          </li>
        ))}
      </ul>
      {files.length > count && (
        <button
          type="button"
          class="button plain"
          onClick={() => setCount(count + SHOW_MORE_COUNT)}
        >
          {t(plural("and {n} more", "and {n} more"), { n: files.length - count })}
        </button>
      )}
    </div>
  );
}

/** Show a file's thumbnail. Videos, and images that this browser can't decode, keep their file type icon. */
function Thumbnail({ file }: { file: File }): JSX.Element {
  const [url, setUrl] = useState("");
  const kind = fileKind(file.name, file.type);
  useEffect(() => {
    if (kind !== "picture") return;
    const making = runInWorker("thumbnail", file).then((small) => small ? URL.createObjectURL(small) : "", () => "");
    making.then(setUrl);
    return () => void making.then(URL.revokeObjectURL);
  }, [file]);
  return <span class="thumbnail">{url ? <img src={url} alt="" /> : <KindIcon kind={kind} />}</span>;
}
