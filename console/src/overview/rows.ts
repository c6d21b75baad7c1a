// SPDX-License-Identifier: Apache-2.0
import type { Schemas } from "../api/client";

/** A VM, a disk without a VM, or a libvirt domain that Varve has no record of. */
export type Row = Omit<Schemas["OverviewRow"], "kind"> & {
  kind: Schemas["SubjectKind"] | "domain";
};

export const rowKey = ({ kind, name }: Row) => `${kind} ${name}`;

/** Without the URI of a domain's libvirt. */
export const rowName = ({ name }: Row) => name.replace(/^[\w+]+:\/\/[^#]*#/, "");

export const isUnprotected = ({ kind, protection }: Row) =>
  kind !== "disk" && !protection.keep && protection.to.length === 0;

/** Why a VM with a schedule or a destination would be lost with its disks, if it would. */
export function exposure(row: Row) {
  if (!row.redundancy || row.redundancy.otherStorage || isUnprotected(row)) return undefined;
  return row.redundancy.sameStorage.length > 0 ? "copies on the same drive" : "snapshots only";
}

/** The temporary clones of boot tests are left out. */
export function domainRows(domains: Schemas["Domain"][]): Row[] {
  return domains
    .map(
      ({ name }): Row => ({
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
        protection: { keep: null, to: [], testBoot: null, destKeep: null, away: [] },
      }),
    )
    .filter((row) => !rowName(row).startsWith("varve-verify-"));
}
