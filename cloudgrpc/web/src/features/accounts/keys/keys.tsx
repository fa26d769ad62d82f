/** The access keys section of the account page. */
import type { JSX } from "preact";
import { call } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { t } from "../../../lib/language.ts";
import { useFresh, useLoaded } from "../../../lib/loading.ts";
import type { AccessKeyInfo } from "../../../lib/rpc_types.ts";
import { Shown } from "../../../ui/loading_states.tsx";
import { confirmAction, openDialog, toast } from "../../../ui/dialogs.tsx";
import { Disclosure } from "../../../ui/disclosure.tsx";
import { submitHandler, useAsyncAction } from "../../../ui/forms.ts";
import { FieldError, Icon } from "../../../ui/parts.tsx";
import { WebDavInstructions } from "./webdav_setup.tsx";
import { RcloneInstructions } from "./rclone_setup.tsx";
import { S3Instructions } from "./s3_setup.tsx";
import { revokeKeys } from "./revoke_keys.tsx";
import { KeyFields, KeyList, readKeyOptions, showKey } from "./parts.tsx";

export function AccessKeys(): JSX.Element {
  const listed = useFresh(() => call("AuthService/ListAccessKeys", {}), "", {
    reloadAfter: ["AuthService/AddAccessKey", "AuthService/EndAccessKey"],
  });
  const revoke = async ({ keyId, name = "" }: AccessKeyInfo) => {
    const text = t("Apps that use this key will lose access immediately. Your files won't be deleted.");
    if (!await confirmAction({ title: t("Revoke the key {name}?", { name }), text, button: t("Revoke key") })) return;
    await revokeKeys([{ keyId }]).catch((error) => toast(errorText(error)));
  };
  const button = (key: AccessKeyInfo) => (
    <button
      type="button"
      class="button plain"
      aria-label={`${t("Revoke key")}: ${key.name}`}
      onClick={() => revoke(key)}
    >
      {t("Revoke key")}
    </button>
  );
  return (
    <Disclosure icon="laptop" title={t("Access keys")}>
      <p class="hint">
        {t("An access key lets a file manager or backup app access your files, but not manage your account.")}
      </p>
      <Shown of={listed}>
        {({ keys }) => <KeyList keys={keys?.filter((key) => !key.forDevice)} button={button} />}
      </Shown>
      <div class="buttons">
        <button
          type="button"
          class="button"
          onClick={() => openDialog((close) => <NewKeyDialog close={close} />)}
        >
          <Icon name="plus" />
          {t("New key")}
        </button>
      </div>
      <WebDavInstructions />
    </Disclosure>
  );
}

function NewKeyDialog({ close }: { close: () => void }): JSX.Element {
  const work = useAsyncAction();
  const top = useLoaded(() => call("FileService/ListFiles", { pageSize: 100, naturalOrder: true }));
  const submit = submitHandler((fields) =>
    work.run(async () => {
      const options = readKeyOptions(fields);
      const added = await call("AuthService/AddAccessKey", { options });
      const { key = "" } = added;
      const instructions = (
        <>
          {!options.forBackups && <WebDavInstructions />}
          <S3Instructions added={added} />
          <RcloneInstructions added={added} options={options} />
        </>
      );
      close();
      setTimeout(() => showKey(key, instructions)); // wait until this dialog has restored focus
    })
  );
  return (
    <form onSubmit={submit}>
      <header>
        <h2>{t("New key")}</h2>
      </header>
      <div class="body">
        <KeyFields folders={top.data?.folders?.map((folder) => `/${folder.folderName}`)} />
        <FieldError id="key-error" error={work.error} />
      </div>
      <footer>
        <button type="button" class="button" onClick={() => close()}>{t("Cancel")}</button>
        <button type="submit" class="button main" aria-disabled={work.isBusy}>{t("Create key")}</button>
      </footer>
    </form>
  );
}
