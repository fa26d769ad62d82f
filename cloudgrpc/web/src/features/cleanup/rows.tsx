/** Rows of files that can be selected for deletion. Each shows the storage it would free and what else it affects. */
import type { JSX } from "preact";
import { size } from "../../lib/format.ts";
import { plural, t } from "../../lib/language.ts";
import { withoutMarks } from "../../lib/direction_marks.ts";
import { address } from "../../lib/router.ts";
import { Link } from "../../ui/link.tsx";
import { FileName, Icon } from "../../ui/parts.tsx";
import { entryUrl, FileThumbnail } from "../files/index.ts";
import { getCopiesToDelete } from "./duplicates.ts";
import type { CleanupFile } from "./queries.ts";

interface RowsProps {
  groups: CleanupFile[][];
  picked: ReadonlySet<string>;
  toggle: (id: string) => void;
}

export function FileRows({ groups, picked, toggle }: RowsProps): JSX.Element {
  return (
    <ul class="items">
      {groups.flat().map((file) => <Row key={file.id} file={file} isPicked={picked.has(file.id)} toggle={toggle} />)}
    </ul>
  );
}

/** Show groups of duplicates. The last unselected copy in a group can't be selected. */
export function DuplicateRows({ groups, picked, toggle }: RowsProps): JSX.Element {
  return (
    <>
      {groups.map((group) => {
        const deleted = getCopiesToDelete(group, picked);
        const isOneLeft = deleted.length === group.length - 1;
        return (
          <section key={group[0].id} class="copies">
            <h2>
              {t(plural("{n} copy, {size}", "{n} identical copies, {size} each"), {
                n: group.length,
                size: size(group[0].size),
              })}
            </h2>
            <ul class="items">
              {group.map((file) => {
                const isPicked = deleted.includes(file);
                const mustStay = isOneLeft && !isPicked;
                return <Row key={file.id} file={file} isPicked={isPicked} mustStay={mustStay} toggle={toggle} />;
              })}
            </ul>
          </section>
        );
      })}
    </>
  );
}

interface RowProps {
  file: CleanupFile;
  isPicked: boolean;
  mustStay?: boolean;
  toggle: (id: string) => void;
}

function Row({ file, isPicked, mustStay = false, toggle }: RowProps): JSX.Element {
  const folder = withoutMarks(file.parent.names.join(" / ")) || t("Files");
  // Duplicates often have the same name, so give screen readers the full path.
  const path = [...file.parent.names, file.name].join("/");
  return (
    <li>
      <label>
        <input
          type="checkbox"
          aria-label={t("Select {name}", { name: path })}
          aria-describedby={`effects-${file.id}`}
          checked={isPicked}
          disabled={mustStay}
          onChange={() => toggle(file.id)}
        />
        <FileThumbnail key={file.version} entry={file} />
        <span>
          <span class="label-row">
            <FileName name={file.name} />
          </span>
          <span id={`effects-${file.id}`}>
            <small class="place">
              {/* Translators: This copy of a file will not be deleted. */}
              <b>{mustStay ? t("Will be kept") : size(file.freedBytes)}</b>
              <bdi title={folder}>{folder}</bdi>
            </small>
            <UsageLabels file={file} />
          </span>
        </span>
      </label>
      <Link
        class="button plain"
        href={entryUrl(file, address.value.path)}
        aria-label={t("View {name}", { name: path })}
        title={t("View")}
      >
        <Icon name="next" class="turns" />
      </Link>
    </li>
  );
}

/** Show what else is attached to the file, such as links, shares and previous versions. */
function UsageLabels({ file }: { file: CleanupFile }): JSX.Element | null {
  const uses = [
    { applies: file.hasLink, icon: "link", text: t("has a link") },
    {
      applies: file.hasShare,
      icon: "people",
      text: t(file.isDeletableByOthers ? "others can delete it" : "shared"),
    },
    { applies: file.isHidden, icon: "hidden", text: t("hidden from Photos") },
    { applies: !!file.motions?.length, icon: "play", text: t("includes Live Photo video") },
    { applies: file.isInAlbum, icon: "album", text: t("in an album") },
    { applies: file.isFavourite, icon: "star", text: t("favourite") },
    {
      applies: file.olderVersionCount > 0,
      icon: "clock",
      text: t(plural("includes {n} previous version", "includes {n} previous versions"), { n: file.olderVersionCount }),
    },
  ].filter(({ applies }) => applies);
  if (!uses.length) return null;
  return (
    <small class="uses">
      {uses.map(({ icon, text }) => (
        <span key={icon}>
          <Icon name={icon} class="s" />
          {text}
        </span>
      ))}
    </small>
  );
}
