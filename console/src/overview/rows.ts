// SPDX-License-Identifier: Apache-2.0

import { withId } from "../api/address";
import type { Schemas } from "../api/client";
import { domainName, type Rule } from "../host/rule";

/** A VM, a disk without a VM, or a libvirt domain that Varve has no record of. */
export type Row = Omit<Schemas["OverviewRow"], "kind"> & {
  kind: Schemas["SubjectKind"] | "domain";
  /** The rule for all VMs leaves it out on purpose. */
  excepted?: boolean;
};

export const rowKey = ({ kind, name }: Row) => `${kind} ${name}`;

/** The row in a request. */
export const rowTarget = ({ name, id }: Row) => withId(name, id);

/** Without the URI of a domain's libvirt. */
export const rowName = ({ name }: Pick<Row, "name">) => name.replace(/^[\w+]+:\/\/[^#]*#/, "");

const hasNoPolicy = ({ kind, protection }: Row) =>
  kind !== "disk" && !protection.keep && protection.to.length === 0;

export const isUnprotected = (row: Row) =>
  row.protection.stopped || (hasNoPolicy(row) && !row.excepted);

/** Why a VM with a schedule or a destination would be lost with its disks, if it would. */
export function exposure(row: Row) {
  // The destinations of an unreadable pool are unknown.
  if (row.problem) return undefined;
  if (!row.redundancy || row.redundancy.otherStorage || hasNoPolicy(row)) return undefined;
  return row.redundancy.sameStorage.length > 0 ? "copies on the same drive" : "snapshots only";
}

/** The temporary clones of boot tests are left out. */
export function domainRows(domains: { name: string; id?: string }[]): Row[] {
  return domains
    .map(
      ({ name, id }): Row => ({
        kind: "domain",
        name,
        status: null,
        disks: [],
        snapshots: 0,
        depth: 0,
        newestSnapshot: null,
        newestReplica: null,
        snapshotBytes: null,
        problem: null,
        bootTest: null,
        redundancy: null,
        id: id ?? null,
        protection: {
          keep: null,
          to: [],
          testBoot: null,
          destKeep: null,
          away: [],
          stopped: false,
        },
      }),
    )
    .filter((row) => !rowName(row).startsWith("varve-verify-"));
}

export function withExceptions(rows: Row[], rules: Pick<Rule, "libvirt" | "excepted">[]): Row[] {
  const keys = new Set(
    rules.flatMap((rule) =>
      rule.excepted.flatMap((name) => [`vm ${name}`, `domain ${domainName(rule, name)}`]),
    ),
  );
  return rows.map((row) => ({ ...row, excepted: hasNoPolicy(row) && keys.has(rowKey(row)) }));
}
