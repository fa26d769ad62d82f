/** List, create and revoke admin keys. */
import type { JSX } from "preact";
import { type Message, msg, t, translate } from "../../../lib/language.ts";
import { call } from "../../lib/api.ts";
import { useLive } from "../../lib/live_updates.ts";
import { formatTimestamp } from "../../lib/texts.ts";
import { Copyable, Field, Select } from "../../ui/fields.tsx";
import { Badge, Live, Section, Table } from "../../ui/parts.tsx";
import { ActionButton, confirmAction, showInfoDialog } from "../../ui/confirmations.tsx";

const ROLE_NAMES: Record<string, Message> = { view: msg("can view"), operate: msg("can manage") };

export function roleName(role: string): string {
  return translate(ROLE_NAMES[role]);
}

export function KeysPage(): JSX.Element {
  const list = useLive(() => call("ListAdminKeys", {}));
  return (
    <Section
      title={t("Keys")}
      actions={<ActionButton class="main" needs="own" name={t("Create key")} run={createKey} />}
    >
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
              [t("Created"), (key) => formatTimestamp(key.createdAt), "titled"],
              [t("Last used"), (key) => formatTimestamp(key.lastUsedAt), "titled"],
              [
                "",
                (key) =>
                  !key.revokedAt && (
                    <ActionButton
                      class="plain"
                      needs="own"
                      name={t("Revoke")}
                      run={() => revokeKey(key.name)}
                    />
                  ),
                "num",
              ],
            ]}
          />
        )}
      </Live>
    </Section>
  );
}

function createKey(): Promise<unknown> {
  return confirmAction({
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

export function showKey(name: string, key: string, below?: JSX.Element): void {
  showInfoDialog(
    name,
    <>
      <p>{t("Copy this key now. You won't be able to see it again.")}</p>
      <Copyable isSecret text={key} button={t("Copy")} />
      {below}
    </>,
  );
}

function revokeKey(name?: string): Promise<unknown> {
  return confirmAction({
    title: t("Revoke the key {name}?", { name }),
    lines: [t("The key will stop working immediately, and its name can't be reused.")],
    button: t("Revoke"),
    isLoss: true,
    submit: () => call("RevokeAdminKey", { name }),
  });
}
