/** Reviewing and confirming a lower value for a setting that can delete data. */
import { plural, t } from "../../../lib/language.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { call, num } from "../../lib/api.ts";
import { confirmAction } from "../../ui/confirmations.tsx";

function describeLoss(name: string, n: number): string {
  if (name === "closed_account_s") return t("Accounts that are closed from now on will be erased sooner.");
  if (!n) return t("Nothing will be deleted yet, but less data will be kept from now on.");
  switch (name) {
    case "keep_versions":
      return t(
        plural(
          "Up to {n} previous version will be permanently deleted.",
          "Up to {n} previous versions will be permanently deleted.",
        ),
        { n },
      );
    case "trash_days":
      return t(
        plural(
          "Up to {n} item in the trash will be permanently deleted.",
          "Up to {n} items in the trash will be permanently deleted.",
        ),
        { n },
      );
    case "event_days":
      return t(
        plural("Up to {n} event will be permanently deleted.", "Up to {n} events will be permanently deleted."),
        { n },
      );
    case "grace_s":
      return t(
        plural(
          "Up to {n} unused chunk will be deleted, and older backups won't be able to restore it.",
          "Up to {n} unused chunks will be deleted, and older backups won't be able to restore them.",
        ),
        { n },
      );
    default:
      return t(
        plural(
          "Up to {n} copy will be deleted, so fewer nodes can fail safely.",
          "Up to {n} copies will be deleted, so fewer nodes can fail safely.",
        ),
        { n },
      );
  }
}

export async function confirmLowerSetting(name: string): Promise<unknown> {
  const { settings = [] } = await call("GetRetention", {});
  const setting = settings.find((each) => each.name === name);
  if (!setting?.lowerValue) return toast(t("This setting no longer needs to be confirmed."));
  return confirmAction({
    title: t("Lower {setting} from {value} to {lower}?", {
      setting: name,
      value: setting.value!,
      lower: setting.lowerValue,
    }),
    lines: [
      describeLoss(name, num(setting.lossCount)),
      t("If this is a mistake, change the setting back and restart the gateway."),
    ],
    button: t("Apply now"),
    isLoss: true,
    submit: () => call("ConfirmRetention", { settings: [setting] }),
  });
}
