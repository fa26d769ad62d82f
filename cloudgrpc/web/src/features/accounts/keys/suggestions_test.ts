import assert from "node:assert/strict";
import { suggestBackupFolder, toRemoteName } from "./suggestions.ts";

Deno.test("the suggested backup folder is a new one", () => {
  assert.equal(suggestBackupFolder("Backups", ["/Photos"]), "/Backups");
  assert.equal(suggestBackupFolder("Backups", ["/backups", "/Backups 2"]), "/Backups 3");
});

Deno.test("a remote's name is safe to paste into a terminal", () => {
  const names = ["Nightly backup", "Élève", "-x; $(reboot)", "D", "日本"].map(toRemoteName);
  assert.deepEqual(names, ["nightly-backup", "eleve", "x-reboot", "cloudgrpcd", "cloudgrpc"]);
});
