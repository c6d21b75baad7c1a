// SPDX-License-Identifier: Apache-2.0
import { poolsOf } from "../api/address";
import type { Schemas } from "../api/client";
import { findingTitle } from "../format/finding";
import { place } from "../format/place";
import { exposure, type Row } from "../overview/rows";
import { trouble } from "../overview/verdict";
import type { Tone } from "../ui/page";

export type Result = { row: Row; tone: Tone; text: string };

/** The pools that store the VMs' snapshots. A rule's pool applies only to new mirrors. */
export function poolsInUse(rows: Pick<Row, "disks">[], rulePool?: string): string[] {
  const pools = poolsOf(rows.flatMap(({ disks }) => disks));
  return pools.length > 0 || !rulePool ? pools : [rulePool];
}

/** The state of a VM's backups under a rule with the given destinations. */
export function resultOf(
  row: Row,
  destinations: string[],
  { attention, drives }: Pick<Schemas["Overview"], "attention" | "drives">,
  repositories: Pick<Schemas["BackupRepository"], "name" | "location" | "freeBytes">[],
): Result {
  // A finding about a pool or a drive hides those of the VMs that depend on it.
  const cause = attention.find(
    ({ urgent, affects }) => urgent && affects.includes(`vm:${row.name}`),
  );
  const problem = trouble(row, attention) ?? (cause && findingTitle(cause));
  if (problem) return { row, tone: "bad", text: problem };

  const { to } = row.protection;
  // There is no finding for an absent directory until a transfer has failed.
  const absent = repositories
    .filter(({ location, freeBytes }) => !location.startsWith("s3:") && freeBytes === null)
    .map(({ name }) => `repo::${name}`)
    .find((each) => to.includes(each) && !drives.some(({ destination }) => destination === each));
  if (absent) return { row, tone: "bad", text: `${place(absent)} is missing` };

  const unsent = to.length > 0 && row.newestReplica?.behind !== 0;
  const gap = row.newestSnapshot ? (exposure(row) ?? (unsent && "not sent yet")) : "no backup yet";
  if (gap) return { row, tone: "warn", text: gap };

  // A VM's own destinations replace those of the rule.
  const omitted = destinations
    .filter((each) => !to.includes(each))
    .map(place)
    .join(", ");
  return { row, tone: "good", text: omitted ? `backed up, but not to ${omitted}` : "backed up" };
}
