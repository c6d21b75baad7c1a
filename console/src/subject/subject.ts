// SPDX-License-Identifier: Apache-2.0
import { useQuery } from "@tanstack/react-query";
import { diskPath } from "../api/address";
import type { Schemas } from "../api/client";
import { poolsQuery } from "../api/queries";

/** What a page is about: a disk, or a VM and the one of its disks whose tree is shown. */
export type Subject = { disk: string; vm?: Schemas["Vm"] | undefined };

export function subjectName({ disk, vm }: Subject): string {
  return vm?.name ?? disk;
}

export function disksOf(vm: Schemas["Vm"]): string[] {
  return [...new Set(vm.disks.flatMap(({ disk }) => disk ?? []))];
}

/** The VM's snapshot of this name, if the subject is a VM that has one. */
export function vmSnapshot({ vm }: Subject, name: string | null) {
  return vm?.snapshots.find((each) => each.name === name);
}

/** The VM's snapshot that a disk's snapshot is part of. One of the same name may be unrelated. */
export function vmSnapshotOf({ vm }: Subject, { snapshotId }: { snapshotId: string | null }) {
  return vm?.snapshots.find((each) => Object.values(each.snapshotIds).includes(snapshotId ?? ""));
}

/** The disks that an action on a snapshot covers. */
export function disksWith(subject: Subject, name: string): string[] {
  const snapshot = vmSnapshot(subject, name);
  if (!subject.vm || !snapshot) return [subject.disk];
  const attached = disksOf(subject.vm).filter((disk) => !snapshot.excludedDisks.includes(disk));
  return [...new Set([subject.disk, ...attached, ...snapshot.detachedDisks])];
}

export function isRunning({ vm }: Partial<Subject>): boolean {
  return vm?.status === "running" || vm?.status === "paused" || vm?.status === "waiting";
}

export function usePool({ disk }: Subject): Schemas["Pool"] | undefined {
  return useQuery(poolsQuery).data?.find((pool) => pool.name === diskPath(disk).pool);
}

/** Why a pool's rules forbid something, with the fix; undefined if they allow it. */
export function forbidden(capability: Schemas["Capability"] | undefined): string | undefined {
  if (!capability || capability.allowed) return undefined;
  return `${capability.reason.replace(/\.?$/, ".")} ${capability.cure ?? ""}`.trim();
}

/** True if no pool has data of a VM. */
export const hasBackupsOnly = (vm: Schemas["Vm"]) =>
  Boolean(vm.direct) && vm.snapshots.length === 0;
