// SPDX-License-Identifier: Apache-2.0

import { Stack } from "@mantine/core";
import type { Schemas } from "../api/client";
import { message, plainTerms } from "../format/message";
import { repositoryOf } from "../format/place";
import { CommandLine } from "../ui/CommandLine";
import { Brief, Details } from "../ui/Details";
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

const partName = ({ part, destination }: Schemas["ProtectionStep"]) =>
  repositoryOf(destination ?? "") ? "Backup" : PARTS[part];

export const deletesHistory = ({ deleted, deletedSoon }: Schemas["RetentionEffect"]) =>
  deleted !== 0 || deletedSoon > 0;

export function ProtectionPlan({ report }: { report: Report }) {
  const { steps, notes, authorizedKeys, retention, warnings = [] } = report;
  const deletes = retention.some(deletesHistory);
  return (
    <Stack gap="xs">
      {deletes && <Note tone="warn">This plan deletes history, which cannot be undone.</Note>}
      <Warnings of={[...notes, ...warnings]} />
      <Note tone="info" title={steps.length > 0 ? "Plan" : "There is nothing to do"}>
        <ol className="steps">
          {steps.map((step) => (
            <li key={`${step.part} ${step.text}`}>
              {partName(step)}: <Brief>{plainTerms(step.text)}</Brief>
            </li>
          ))}
        </ol>
      </Note>

      {authorizedKeys.length > 0 && (
        <Details label="Lines for authorized_keys there, which restrict this host's keys">
          <CommandLine text={authorizedKeys.join("\n")} label="Copy the lines" />
        </Details>
      )}
    </Stack>
  );
}

/** A report is a failure if one step has failed, although the request has succeeded. */
export function protectionNotice(report: Report, success: string): Notice {
  const { vm, ok, steps, notes, warnings = [] } = report;
  const failures = steps.flatMap((step) =>
    step.problem ? [`${partName(step)}: ${step.problem}. ${message(step.cure ?? "")}`] : [],
  );
  return {
    text: ok ? success : `The protection of ${vm} is incomplete.`,
    failed: !ok,
    warnings: [...failures, ...notes, ...warnings],
  };
}
