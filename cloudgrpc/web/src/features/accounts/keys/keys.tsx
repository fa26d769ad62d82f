/** The access keys of the user or of a team. */
import type { JSX } from "preact";
import { errorText } from "../../../lib/errors.ts";
import { t } from "../../../lib/language.ts";
import { useFresh, useLoaded } from "../../../lib/loading.ts";
import type { AccessKeyInfo } from "../../../lib/rpc_types.ts";
import { formatPath } from "../../../lib/team_paths.ts";
import { callAs, type Team } from "../../../lib/teams.ts";
import { confirmAction } from "../../../ui/confirmation.tsx";
import { Shown } from "../../../ui/loading_states.tsx";
import { openDialog, toast } from "../../../ui/dialogs.tsx";
import { submitHandler, useAsyncAction } from "../../../ui/forms.ts";
import { FieldError, Icon } from "../../../ui/parts.tsx";
import { WebDavInstructions } from "./webdav_setup.tsx";
import { RcloneInstructions } from "./rclone_setup.tsx";
import { S3Instructions } from "./s3_setup.tsx";
import { revokeKeys } from "./revoke_keys.tsx";
import { KeyFields, KeyList, readKeyOptions, showKey } from "./parts.tsx";

export function AccessKeys({ team }: { team?: Team }): JSX.Element {
  const listed = useFresh(() => callAs(team, "AuthService/ListAccessKeys", {}), "", {
    reloadAfter: ["AuthService/AddAccessKey", "AuthService/EndAccessKey", "AuthService/ResumeAccessKey"],
  });
  const revoke = async ({ keyId, name = "" }: AccessKeyInfo) => {
    const text = t(
      team
        ? "Apps that use this key will lose access immediately. No files will be deleted."
        : "Apps that use this key will lose access immediately. Your files won't be deleted.",
    );
    if (!await confirmAction({ title: t("Revoke the key {name}?", { name }), text, button: t("Revoke key") })) return;
    await revokeKeys([{ keyId }], team).catch((error) => toast(errorText(error)));
  };
  const resume = async ({ keyId, name = "", folder }: AccessKeyInfo) => {
    const text = t("Any app that has this key will be able to open “{folder}”.", { folder: formatPath(team, folder) });
    const title = t("Turn the key {name} back on?", { name });
    if (!await confirmAction({ title, text, button: t("Turn back on") })) return;
    await callAs(team, "AuthService/ResumeAccessKey", { keyId }).catch((error) => toast(errorText(error)));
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
    <>
      <p class="hint">
        {t(
          team
            ? "An access key lets an app use one of the team's folders. It stops working when its creator is no longer a manager."
            : "An access key lets a file manager or backup app access your files, but not manage your account.",
        )}
      </p>
      <Shown of={listed}>
        {({ keys }) => (
          <KeyList keys={keys?.filter((key) => !key.forDevice)} button={button} resume={resume} team={team} />
        )}
      </Shown>
      <div class="buttons">
        <button
          type="button"
          class="button"
          onClick={() => openDialog((close) => <NewKeyDialog team={team} close={close} />)}
        >
          <Icon name="plus" />
          {t("New key")}
        </button>
      </div>
      <WebDavInstructions />
    </>
  );
}

/** Return the paths of the user's top-level folders, or of a team's two folders and those in its team folder. */
async function suggestFolders(team: Team | undefined): Promise<string[]> {
  const list = async (folderId?: string) =>
    (await callAs(team, "FileService/ListFiles", { folderId, pageSize: 100, naturalOrder: true })).folders ?? [];
  const [top, inside] = await Promise.all([list(), team ? list(team.folderId) : []]);
  const teamFolder = top.find(({ folderId }) => folderId === team?.folderId);
  return [
    ...top.map(({ folderName }) => `/${folderName}`),
    ...inside.map(({ folderName }) => `/${teamFolder?.folderName}/${folderName}`),
  ];
}

function NewKeyDialog({ team, close }: { team: Team | undefined; close: () => void }): JSX.Element {
  const work = useAsyncAction();
  const top = useLoaded(() => suggestFolders(team));
  const submit = submitHandler((fields) =>
    work.run(async () => {
      const options = readKeyOptions(fields);
      const added = await callAs(team, "AuthService/AddAccessKey", { options });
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
        <h2>{team ? t("New key for “{name}”", { name: team.name }) : t("New key")}</h2>
      </header>
      <div class="body">
        <KeyFields folders={top.data} team={team} />
        <FieldError id="key-error" error={work.error} />
      </div>
      <footer>
        <button type="button" class="button" onClick={() => close()}>{t("Cancel")}</button>
        <button type="submit" class="button main" aria-disabled={work.isBusy}>{t("Create key")}</button>
      </footer>
    </form>
  );
}
