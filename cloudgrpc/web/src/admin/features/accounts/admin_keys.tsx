/** List, create and revoke admin keys. */
import type { JSX } from "preact";
import { type Message, msg, t, translate } from "../../../lib/language.ts";
import { call } from "../../lib/api.ts";
import { useLive } from "../../lib/live.ts";
import { dated } from "../../lib/texts.ts";
import { Copyable, Field, Select } from "../../ui/fields.tsx";
import { Badge, Live, Table, Titled } from "../../ui/parts.tsx";
import { ActionButton, question, tell } from "../../ui/questions.tsx";

const ROLE_NAMES: Record<string, Message> = { view: msg("can view"), operate: msg("can manage") };

export function roleName(role: string): string {
  return translate(ROLE_NAMES[role]);
}

export function KeysPage(): JSX.Element {
  const list = useLive(() => call("ListAdminKeys", {}));
  return (
    <Titled title={t("Keys")} actions={<ActionButton class="main" needs="own" name={t("Create key")} run={add} />}>
      <p class="small quiet">
        {t(
          "Give each admin a separate key so that events show who did what. To manage keys, sign in with the gateway's own key.",
        )}
      </p>
      <Live of={list}>
        {({ keys }) => (
          <Table
            rows={keys}
            id="name"
            columns={[
              [t("Name"), (key) => key.name],
              [
                t("Role"),
                (key) => <Badge of={key.revokedAt ? [t("revoked"), ""] : [roleName(key.role!), "ok"]} />,
              ],
              [t("Created"), (key) => dated(key.createdAt), "titled"],
              [t("Last used"), (key) => dated(key.lastUsedAt), "titled"],
              [
                "",
                (key) =>
                  !key.revokedAt && (
                    <ActionButton
                      class="plain"
                      needs="own"
                      name={t("Revoke")}
                      run={() => revoke(key.name)}
                    />
                  ),
                "num",
              ],
            ]}
          />
        )}
      </Live>
    </Titled>
  );
}

function add(): Promise<unknown> {
  return question({
    title: t("Create key"),
    fields: (
      <>
        <Field label={t("Name")} name="name" required />
        <Select label={t("Role")} name="role" options={ROLE_NAMES} first="view" />
      </>
    ),
    button: t("Create"),
    submit: async ({ name, role }) => {
      const { key } = await call("AddAdminKey", { name: name.trim(), role });
      return () => showKey(name, key!);
    },
  });
}

export function showKey(name: string, key: string): void {
  tell(
    name,
    <>
      <p>{t("Copy this key now. You won't be able to see it again.")}</p>
      <Copyable isSecret text={key} button={t("Copy")} />
    </>,
  );
}

function revoke(name?: string): Promise<unknown> {
  return question({
    title: t("Revoke the key {name}?", { name }),
    lines: [t("The key will stop working immediately, and its name can't be reused.")],
    button: t("Revoke"),
    isLoss: true,
    submit: () => call("RevokeAdminKey", { name }),
  });
}
