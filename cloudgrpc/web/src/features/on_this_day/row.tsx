/** The row of thumbnails above the timeline, showing photos taken on this day in previous years. */
import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { errorText } from "../../lib/errors.ts";
import { t } from "../../lib/language.ts";
import type { SetOnThisDayChoicesRequest } from "../../lib/rpc_types.ts";
import { toast } from "../../ui/dialogs.tsx";
import { Link } from "../../ui/link.tsx";
import { openMenu } from "../../ui/menu.tsx";
import { IconButton } from "../../ui/parts.tsx";
import { type Entry, entryUrl, FileThumbnail } from "../files/index.ts";
import { type EarlierDay, formatFullDate, localToday, updateSettings } from "./days.ts";

/** The ID of the photo opened from the row. Cleared when the user returns from it. */
let openedId = "";

export function OnThisDayRow({ days }: { days: EarlierDay[] }): JSX.Element | null {
  if (!days.length) return null;
  return (
    <section class="on-this-day" aria-labelledby="on-this-day">
      <header>
        <h2 id="on-this-day">{t("On this day")}</h2>
        <IconButton
          icon="more"
          name={t("Hide a day or turn off “On this day”")}
          aria-haspopup="menu"
          onClick={(event) => openSettingsMenu(event.currentTarget, days)}
        />
      </header>
      <ul>
        {days.flatMap(({ day, photos }) =>
          photos.map((photo, at) => <Tile key={photo.id} photo={photo} day={day} beginsDay={at === 0} />)
        )}
      </ul>
    </section>
  );
}

function Tile({ photo, day, beginsDay }: { photo: Entry; day: string; beginsDay: boolean }): JSX.Element {
  const tile = useRef<HTMLLIElement>(null);
  // Restore focus here when the viewer closes. Otherwise the timeline would take focus and scroll back by years.
  useLayoutEffect(() => {
    if (openedId !== photo.id) return;
    openedId = "";
    tile.current!.querySelector("a")!.focus();
  }, []);
  return (
    <li ref={tile} class={beginsDay ? "begins-day" : ""}>
      <Link
        href={entryUrl(photo, `/photos?today=${localToday()}`)}
        aria-label={t("{name}, taken on {day}", { name: photo.name, day: formatFullDate(day) })}
        onClick={() => openedId = photo.id}
      >
        <FileThumbnail key={photo.version} entry={photo} />
        {beginsDay && <b>{day.slice(0, 4)}</b>}
      </Link>
    </li>
  );
}

function openSettingsMenu(button: Element, days: EarlierDay[]): void {
  const hiding = days.map(({ day }) => ({
    icon: "minus",
    text: t("Hide {day}", { day: formatFullDate(day) }),
    run: () => saveWithUndo({ hideDay: day }, t("Day hidden. Its photos are still in your drive."), { showDay: day }),
  }));
  const switchingOff = {
    icon: "close",
    text: t("Turn off “On this day”"),
    run: () => saveWithUndo({ enabled: false }, t("You can turn “On this day” back on in Account."), { enabled: true }),
  };
  openMenu(button, t("On this day"), [hiding, [switchingOff]]);
}

/** Save a change and confirm it with a toast. Undo saves the `opposite` change. */
function saveWithUndo(change: SetOnThisDayChoicesRequest, success: string, opposite: SetOnThisDayChoicesRequest): void {
  updateSettings(change).then(
    () => toast(success, async () => void await updateSettings(opposite)),
    (error) => toast(errorText(error)),
  );
}
