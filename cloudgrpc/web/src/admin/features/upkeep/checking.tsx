/** Compare the metadata with the nodes, and show the findings. */
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { lostLine } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import type { CheckSummary } from "../../../lib/rpc_types.ts";
import { stream } from "../../lib/api.ts";
import { count } from "../../lib/texts.ts";
import { Badge, Pairs, Some } from "../../ui/parts.tsx";
import { Fault, tell } from "../../ui/questions.tsx";

const MAX_LISTED = 200;

export function checkCluster(): void {
  tell(t("Consistency"), <Checking />);
}

function Checking(): JSX.Element {
  const [stop] = useState(() => new AbortController());
  useEffect(() => () => stop.abort(), []);
  const { data, error } = useLoaded(() => findingsOf(stop.signal));
  if (!data) return error ? <Fault error={error} /> : <Badge of={[t("Checking…"), "busy"]} />;
  const [summary, findings] = data;
  const hasProblems = summary.lost || summary.wrong || summary.missing || summary.nodesUnreachable;
  return (
    <>
      <p role="status">
        <Badge of={hasProblems ? [t("Problems found"), "bad"] : [t("No problems found"), "ok"]} />
      </p>
      <Pairs
        of={[
          [t("Files"), count(summary.files)],
          [t("Chunks"), count(summary.chunks)],
          [t("Lost chunks"), summary.lost],
          [t("Chunks with too few copies"), summary.missing],
          [t("Metadata errors"), summary.wrong],
          [t("Unreachable nodes"), summary.nodesUnreachable],
          [t("Unused files on nodes"), summary.unknown],
        ]}
      />
      <Some names={findings.slice(0, MAX_LISTED)} all={findings.length} />
    </>
  );
}

async function findingsOf(signal: AbortSignal): Promise<[CheckSummary, string[]]> {
  const findings = [];
  for await (const answers of stream("CheckCluster", {}, signal)) {
    for (const { level = "progress", subject = "", message, summary } of answers) {
      if (summary) return [summary, findings];
      const isRoutine = ["note", "missing"].includes(level) && subject.startsWith("chunk ");
      if (level !== "progress" && !isRoutine) findings.push(`${subject}: ${message}`);
    }
  }
  throw lostLine();
}
