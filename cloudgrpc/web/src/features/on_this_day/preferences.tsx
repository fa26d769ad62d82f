/** The section of the account page for turning "On this day" on or off and unhiding days. */
import type { JSX } from "preact";
import { call } from "../../lib/api.ts";
import { errorText } from "../../lib/errors.ts";
import { t } from "../../lib/language.ts";
import { useLoaded } from "../../lib/loading.ts";
import type { SetOnThisDayChoicesRequest } from "../../lib/rpc_types.ts";
import { Shown } from "../../ui/loading_states.tsx";
import { toast } from "../../ui/dialogs.tsx";
import { Disclosure } from "../../ui/disclosure.tsx";
import { formatFullDate, updateSettings } from "./days.ts";

export function OnThisDayChoices(): JSX.Element {
  return (
    <Disclosure icon="photos" title={t("On this day")}>
      <SettingsForm />
    </Disclosure>
  );
}

function SettingsForm(): JSX.Element {
  const loaded = useLoaded(() => call("FileService/GetOnThisDayChoices", {}).then(({ choices = {} }) => choices));
  const choose = (change: SetOnThisDayChoicesRequest) =>
    updateSettings(change).then(loaded.set, (error) => {
      toast(errorText(error));
      // Re-render the saved settings to reset the checkbox.
      loaded.set({ ...loaded.data });
    });
  return (
    <Shown of={loaded}>
      {({ enabled = false, hiddenDays = [] }) => (
        <div>
          <label class="check">
            <input
              type="checkbox"
              checked={enabled}
              onChange={(event) => choose({ enabled: event.currentTarget.checked })}
            />
            {t("Show photos taken on this day in previous years")}
          </label>
          {hiddenDays.length > 0 && (
            <ul class="items" aria-label={t("Hidden days")}>
              {hiddenDays.map((day) => (
                <li key={day}>
                  <div>{t("Hidden: {day}", { day: formatFullDate(day) })}</div>
                  <button
                    type="button"
                    class="button plain"
                    aria-label={`${t("Unhide")}: ${formatFullDate(day)}`}
                    onClick={() => choose({ showDay: day })}
                  >
                    {t("Unhide")}
                  </button>
                </li>
              ))}
            </ul>
          )}
        </div>
      )}
    </Shown>
  );
}
