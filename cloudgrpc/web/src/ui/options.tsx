/** Labelled option rows for links and people. */
import type { JSX } from "preact";
import { useId, useState } from "preact/hooks";
import { localInput } from "../lib/format.ts";
import { t } from "../lib/language.ts";

const DAY_MS = 86_400_000;

export function Option({ label, children }: { label: string; children: (id: string) => JSX.Element }): JSX.Element {
  const id = useId();
  return (
    <div class="option">
      <label class="check" for={id}>{label}</label>
      {children(id)}
    </div>
  );
}

/**
 * Pick an expiry date in local time. `until` is the initial value in UTC, or "" for never. `maxDays` is 0 for no limit.
 */
export function End(
  { until, maxDays = 0, choose }: { until: string; maxDays?: number; choose: (until: string) => void },
): JSX.Element {
  const [chosen, setChosen] = useState(until && localInput(Date.parse(until)));
  const set = (value: string) => {
    setChosen(value);
    choose(value && new Date(value).toISOString());
  };
  const suggestExpiry = () => localInput(Date.now() + Math.min(7, maxDays || 7) * DAY_MS);
  return (
    <>
      <Option label={t("Expires")}>
        {(id) => (
          <select
            class="input"
            id={id}
            value={chosen && "date"}
            onChange={({ currentTarget }) => set(currentTarget.value && suggestExpiry())}
          >
            <option value="" disabled={maxDays > 0}>{t("Never")}</option>
            <option value="date">{t("On a date")}</option>
          </select>
        )}
      </Option>
      {chosen && (
        <Option label={t("Date and time")}>
          {(id) => (
            <input
              class="input"
              id={id}
              type="datetime-local"
              required
              defaultValue={chosen}
              min={localInput(Date.now())}
              max={localInput(Date.now() + (maxDays || 36_500) * DAY_MS)}
              onChange={({ currentTarget }) => currentTarget.checkValidity() && set(currentTarget.value)}
              onBlur={({ currentTarget }) => currentTarget.value = chosen}
            />
          )}
        </Option>
      )}
    </>
  );
}
