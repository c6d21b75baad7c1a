// SPDX-License-Identifier: Apache-2.0
import { Stack } from "@mantine/core";
import type { Schemas } from "../api/client";
import { deletesHistory, ProtectionPlan, protectionNotice } from "../protection/report";
import { Details } from "../ui/Details";
import { Note, Warnings } from "../ui/states";

type Report = Schemas["HostProtection"];

const names = (reports: Report["vms"]) => reports.map(({ vm }) => vm).join(", ");

/** The names of the VMs that lose history, or an empty string. */
export const thinnedVms = ({ vms }: Report) =>
  names(vms.filter(({ retention }) => retention.some(deletesHistory)));

const failures = ({ vms, ended }: Report) =>
  [...vms, ...ended].flatMap((each) =>
    each.ok
      ? []
      : `VM ${each.vm}: ${protectionNotice({ ...each, notes: [] }, "").warnings?.join(" ")}`,
  );

/** A note that several VMs have appears once. */
function remarks(report: Report): string[] {
  const notes = new Set(report.vms.flatMap((each) => each.notes));
  return [
    ...failures(report),
    ...report.unmatched.map((pattern) => `The pattern ${pattern} matches no VM.`),
    ...[...notes].map((note) => {
      const some = report.vms.filter((each) => each.notes.includes(note));
      return some.length < report.vms.length ? `VM ${names(some)}: ${note}` : note;
    }),
    ...(report.warnings ?? []),
  ];
}

export function RulePlan({ report, summary }: { report: Report; summary: string }) {
  const { vms, ended, skipped } = report;
  const thinned = thinnedVms(report);
  return (
    <Stack gap="xs">
      <Note tone="info" title={summary}>
        {ended.length > 0 && `Protection ends for ${names(ended)}.`}
        {skipped.map((each) => (
          <div key={each}>Skips {each}</div>
        ))}
      </Note>
      {thinned && (
        <Note tone="warn">This deletes history of {thinned}, which cannot be undone.</Note>
      )}
      <Warnings of={remarks(report)} />
      <div>
        {[...vms, ...ended]
          .filter(({ ok }) => ok)
          .map((each) => (
            <Details key={each.vm} label={`Steps for ${each.vm}`}>
              <ProtectionPlan report={{ ...each, notes: [] }} />
            </Details>
          ))}
      </div>
    </Stack>
  );
}

export function ruleNotice(report: Report, success: string, failure: string) {
  return { text: report.ok ? success : failure, failed: !report.ok, warnings: remarks(report) };
}
