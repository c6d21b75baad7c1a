// SPDX-License-Identifier: Apache-2.0

export type DiskPath = { pool: string; disk: string };

/** Splits POOL/DISK. */
export function diskPath(address: string): DiskPath {
  const [pool = "", disk = ""] = address.split("/");
  return { pool, disk };
}

export function snapshotPath(address: string, snapshot: string) {
  return { ...diskPath(address), snapshot };
}

/** NAME#ID. The server refuses it if the name has passed to another VM, disk or snapshot. */
export const withId = (name: string, id: string | null | undefined) =>
  id ? `${name}#${id}` : name;

export function diskUrl(address: string): string {
  const { pool, disk } = diskPath(address);
  return `/disks/${encodeURIComponent(pool)}/${encodeURIComponent(disk)}`;
}

export function vmUrl(name: string): string {
  return `/vms/${encodeURIComponent(name)}`;
}

export const poolsOf = (disks: string[]) => [...new Set(disks.map((disk) => diskPath(disk).pool))];
