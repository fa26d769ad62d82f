/** The dialog for changing the date of photos. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";
import { openDialog } from "../../../ui/dialogs.tsx";
import { submitHandler, useAsyncAction } from "../../../ui/forms.ts";
import { FieldError } from "../../../ui/parts.tsx";
import { reportOutcome, runForEach } from "../actions/bulk_operations.ts";
import type { Entry } from "../entries.ts";
import { shiftDate } from "./date_shift.ts";

export function changeDate(entries: Entry[]): Promise<unknown> {
  return openDialog((close) => <DateForm entries={entries} close={() => close()} />);
}

/** Set a photo's date. An empty `takenAt` restores the date that the server detects. */
function setDate({ id }: Entry, takenAt = ""): Promise<unknown> {
  return call("FileService/SetPhotoDate", { fileId: id, takenAt: takenAt && `${takenAt}Z` });
}

function getHint(count: number, isShifting: boolean): string {
  if (count === 1) return t("The file itself won't be changed.");
  if (!isShifting) return t("Each photo will keep its time of day. The files themselves won't be changed.");
  return t(
    "Enter the date and time of the earliest photo. The other photos' dates will shift by the same amount. The files themselves won't be changed.",
  );
}

function DateForm({ entries, close }: { entries: Entry[]; close: () => void }): JSX.Element {
  const work = useAsyncAction();
  const [isShifting, setShifting] = useState(true);
  const dates = entries.map(({ media }) => media!.takenAt).sort();
  // The form shows the earliest photo's date and time, without seconds.
  const [day, time] = dates[0].slice(0, 16).split("T");
  const spansDays = dates.some((date) => !date.startsWith(day));
  const save = (dateOf: (entry: Entry) => string) =>
    work.run(async () => {
      const outcome = await runForEach(entries, (entry) => setDate(entry, dateOf(entry)));
      if (!outcome.done.length) throw outcome.failed[0].error;
      close();
      await reportOutcome(outcome, t("Date changed."), (entry) => setDate(entry, entry.media?.takenAt));
    });
  const saveTypedDate = (fields: Record<string, string>) =>
    save(({ media }) => {
      if (!isShifting) return `${fields.day}T${media!.takenAt.slice(11)}`;
      return shiftDate(media!.takenAt, `${day}T${time}`, `${fields.day}T${fields.time || time}`);
    });
  return (
    <form onSubmit={submitHandler(saveTypedDate)}>
      <header>
        <h2>{t("Change date")}</h2>
      </header>
      <div class="body">
        <div class="field">
          <label for="taken-day">{t("Date")}</label>
          <input
            class="input"
            id="taken-day"
            name="day"
            type="date"
            max="9999-12-31"
            defaultValue={day}
            required
            aria-invalid={!!work.error}
            aria-describedby="taken-error"
          />
          <FieldError id="taken-error" error={work.error} />
        </div>
        {isShifting && (
          <div class="field">
            <label for="taken-time">{t("Time")}</label>
            <input class="input" id="taken-time" name="time" type="time" defaultValue={time} />
          </div>
        )}
        {spansDays && (
          <label class="check">
            <input type="checkbox" checked={!isShifting} onChange={() => setShifting(!isShifting)} />
            {t("Set all photos to this date")}
          </label>
        )}
        <p class="hint">{getHint(entries.length, isShifting)}</p>
        <button type="button" class="button plain" onClick={() => save(() => "")}>{t("Use original date")}</button>
      </div>
      <footer>
        <button type="button" class="button" onClick={close}>{t("Cancel")}</button>
        <button type="submit" class="button main" aria-disabled={work.isBusy}>{t("Save")}</button>
      </footer>
    </form>
  );
}
