// SPDX-License-Identifier: Apache-2.0
import type { Schemas } from "../api/client";

type Pool = Pick<Schemas["Pool"], "name" | "disks" | "backup">;

/**
 * The first option is the default: the pool with the most disks or else `main`, but no backup pool.
 *
 * @param avoid a pool that is unlikely to be wanted, and so is listed late
 * @param mirrors it gets only mirrors, so a backup pool is the default if there is no other
 */
export function poolOptions(pools: Pool[], avoid = "", mirrors = false) {
  const sorted = pools.toSorted(
    (a, b) =>
      Number(a.backup ?? false) - Number(b.backup ?? false) ||
      Number(a.name === avoid) - Number(b.name === avoid) ||
      b.disks - a.disks ||
      Number(b.name === "main") - Number(a.name === "main"),
  );
  const options = sorted.map(({ name, backup }) => ({
    value: name,
    label: backup ? `${name} (backups)` : name,
  }));
  return sorted[0]?.backup && !mirrors ? [{ value: "", label: "Choose…" }, ...options] : options;
}
