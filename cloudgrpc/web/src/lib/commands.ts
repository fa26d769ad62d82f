/** Write commands for the way the server was installed. See cloudgrpc/base/deployment.py. */
import { signal } from "@preact/signals";
import type { SystemStatusResponse } from "./rpc_types.ts";

/** Only the admin console is told how the server was installed. */
export const deployment = signal<Pick<SystemStatusResponse, "installation" | "commandPrefixes">>({});

/** Return the line to type. `words` start with the role, and each `$fact` in them is quoted for the shell. */
export function formatCommand(words: string, facts: Record<string, unknown> = {}): string {
  return words.replace(/^[\w-]+|\$(\w+)/g, (role, name?: string) => {
    if (name) return quote(String(facts[name]));
    return deployment.value.commandPrefixes?.[role] ?? `cloudgrpc ${role}`;
  });
}

function quote(value: string): string {
  return /^[\w@%+=:,./-]+$/.test(value) ? value : `'${value.replace(/'/g, `'"'"'`)}'`;
}
