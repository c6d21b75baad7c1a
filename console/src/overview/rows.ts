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
        protection: { keep: null, to: [], testBoot: null, destKeep: null },
      }),
    )
    .filter((row) => !rowName(row).startsWith("varve-verify-"));
}
