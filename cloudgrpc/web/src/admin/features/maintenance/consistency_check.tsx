/** Compare the metadata with the nodes, and show the findings. */
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { connectionError } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import type { CheckSummary } from "../../../lib/rpc_types.ts";
import { num, stream } from "../../lib/api.ts";
import { formatCount, readmitHint } from "../../lib/texts.ts";
import { Badge, KeyValueList, TruncatedList } from "../../ui/parts.tsx";
import { ErrorMessage, showInfoDialog } from "../../ui/confirmations.tsx";

const MAX_LISTED = 200;

export function checkCluster(): void {
  showInfoDialog(t("Consistency"), <ConsistencyCheck />);
}

function ConsistencyCheck(): JSX.Element {
  const [stop] = useState(() => new AbortController());
  useEffect(() => () => stop.abort(), []);
  const { data, error } = useLoaded(() => fetchFindings(stop.signal), "", { isManual: true });
  if (!data) return error ? <ErrorMessage error={error} /> : <Badge of={[t("Checking…"), "busy"]} />;
  const [summary, findings] = data;
  const hasProblems = summary.lost || summary.wrong || summary.missing || summary.nodesUnreachable;
  return (
    <>
      <p role="status">
        <Badge of={hasProblems ? [t("Problems found"), "bad"] : [t("No problems found"), "ok"]} />
      </p>
      <KeyValueList
        of={[
          [t("Files"), formatCount(summary.files)],
          [t("Chunks"), formatCount(summary.chunks)],
          [t("Lost chunks"), summary.lost],
          [t("Chunks with too few copies"), summary.missing],
          [t("Metadata errors"), summary.wrong],
          [t("Unreachable nodes"), summary.nodesUnreachable],
          [t("Unused files on nodes"), summary.unknown],
        ]}
      />
      {num(summary.lost) > 0 && <p>{readmitHint()}</p>}
      <TruncatedList names={findings.slice(0, MAX_LISTED)} all={findings.length} />
    </>
  );
}

async function fetchFindings(signal: AbortSignal): Promise<[CheckSummary, string[]]> {
  const findings = [];
  for await (const answers of stream("CheckCluster", {}, { signal })) {
    for (const { level = "progress", subject = "", message, summary } of answers) {
      if (summary) return [summary, findings];
      const isRoutine = ["note", "missing"].includes(level) && subject.startsWith("chunk ");
      if (level !== "progress" && !isRoutine) findings.push(`${subject}: ${message}`);
    }
  }
  throw connectionError();
}
