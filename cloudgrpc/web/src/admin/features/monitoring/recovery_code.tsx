/** Show the server's first recovery code, and check that the admin has written it down. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { t } from "../../../lib/language.ts";
import { openDialog, toast } from "../../../ui/dialogs.tsx";
import { submitHandler, useAsyncAction } from "../../../ui/forms.ts";
import { call } from "../../lib/api.ts";
import { notifyChanged } from "../../lib/live_updates.ts";
import { ActionButton, confirmAction, ErrorMessage } from "../../ui/confirmations.tsx";
import { Field } from "../../ui/fields.tsx";
import { Item } from "../../ui/parts.tsx";
import "./recovery_code.css";

/** Replaces the warning about the master key, for an admin who has the gateway's own key. */
export function RecoveryCodeItem({ isNewServer }: { isNewServer: boolean }): JSX.Element {
  const [title, text] = isNewServer
    ? [
      t("One step left: write down your recovery code."),
      t("It unlocks your disks if the server ever fails. Once you've confirmed it, everyone can upload files."),
    ]
    : [
      t("Without a recovery code, you'll lose every file if the server fails."),
      t("This warning will clear once you've confirmed a code and a node has stored the encrypted keys."),
    ];
  return (
    <Item icon={isNewServer ? "info" : "warning"} tone="warn" title={title} text={text}>
      <ActionButton needs="own" name={t("Get recovery code")} run={createRecoveryCode} />
    </Item>
  );
}

function createRecoveryCode(): Promise<unknown> {
  return confirmAction({
    title: t("Recovery code"),
    lines: [
      t("Have a pen and paper ready. The code is only shown once, and replaces any code that you haven't confirmed."),
    ],
    button: t("Show code"),
    submit: async () => {
      const { code } = await call("CreateRecoveryCode", {});
      return () => openDialog((close) => <RecoveryCodeDialog code={code!} close={() => close()} />);
    },
  });
}

function RecoveryCodeDialog({ code, close }: { code: string; close: () => void }): JSX.Element {
  const work = useAsyncAction();
  const [isShown, setShown] = useState(true);
  const confirm = async (typed: string) => {
    await call("ConfirmRecoveryCode", { code: typed });
    notifyChanged();
    close();
    toast(t("Recovery code confirmed."));
  };
  return (
    <form onSubmit={submitHandler(({ typed }) => isShown ? setShown(false) : work.run(() => confirm(typed)))}>
      <header>
        <h2>{t("Recovery code")}</h2>
      </header>
      <div class="body">
        {isShown
          ? (
            <>
              <ol class="recovery-code" translate={false}>
                {code.split("-").map((group, index) => <li key={index}>{group}</li>)}
              </ol>
              <p>
                {t(
                  "Write down all seven groups, and keep the paper away from the server. If the server fails, only this code can unlock your files.",
                )}
              </p>
              <p>{t("Anyone with the code and one disk can read everything.")}</p>
            </>
          )
          : (
            <>
              <Field
                label={t("Type the code you wrote down, without the group numbers")}
                name="typed"
                spellcheck={false}
                required
              />
              <ErrorMessage error={work.error} />
            </>
          )}
      </div>
      <footer>
        <button type="button" class="button" onClick={isShown ? close : () => setShown(true)}>
          {isShown ? t("Cancel") : t("Show code")}
        </button>
        <button type="submit" class="button main" aria-disabled={work.isBusy}>
          {isShown ? t("I've written it down") : t("Confirm code")}
        </button>
      </footer>
    </form>
  );
}
