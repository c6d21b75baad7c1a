// SPDX-License-Identifier: Apache-2.0

import { Stack } from "@mantine/core";
import type { Schemas } from "../api/client";
import { message, plainTerms } from "../format/message";
import { CommandLine } from "../ui/CommandLine";
import type { Notice } from "../ui/notices";
import { Note, Warnings } from "../ui/states";

type Report = Schemas["ProtectionReport"] & { warnings?: string[] };

const PARTS: Record<Schemas["ProtectionPart"], string> = {
  disks: "Disks",
  schedule: "Schedule",
  scrub: "Scrub",
  timer: "Timer",
  snapshot: "Snapshot",
  replica: "Replica",
  retention: "Retention",
  "boot-test": "Boot test",
};

export function ProtectionPlan({ report }: { report: Report }) {
  const { steps, notes, authorizedKeys, retention, warnings = [] } = report;
  const deletes = retention.some(({ deleted }) => deleted !== 0);
  return (
    <Stack gap="xs">
      <Note tone="info" title={steps.length > 0 ? "Plan" : "There is nothing to do"}>
        <ol className="steps">
          {steps.map(({ part, text }) => (
            <li key={`${part} ${text}`}>
              {PARTS[part]}: {plainTerms(text)}
            </li>
          ))}
        </ol>
      </Note>
      {deletes && <Note tone="warn">This plan deletes history, which cannot be undone.</Note>}
      <Warnings of={[...notes, ...warnings]} />
      {authorizedKeys.length > 0 && (
        <>
          <div>To restrict this host's keys, use these lines in authorized_keys there:</div>
          <CommandLine text={authorizedKeys.join("\n")} label="Copy the lines" />
        </>
      )}
    </Stack>
  );
}

/** A report is a failure if one step has failed, although the request has succeeded. */
export function protectionNotice(report: Report, success: string): Notice {
  const { vm, ok, steps, notes, warnings = [] } = report;
  const failures = steps.flatMap(({ part, problem, cure }) =>
    problem ? [`${PARTS[part]}: ${problem}. ${message(cure ?? "")}`] : [],
  );
  return {
    text: ok ? success : `The protection of ${vm} is incomplete.`,
    failed: !ok,
    warnings: [...failures, ...notes, ...warnings],
  };
}
