// SPDX-License-Identifier: Apache-2.0
import { diskPath } from "../api/address";
import { ApiError, api, result, type Schemas } from "../api/client";

type Protection = Schemas["Protection"];

/** Bypasses all caches. Undefined if no VM has this name. */
export async function fetchProtection(vm: string): Promise<Protection | undefined> {
  const query = { match: vm, noSpace: true };
  const { rows } = await result(api.GET("/overview", { params: { query } }));
  return rows.find(({ kind, name }) => kind === "vm" && name === vm)?.protection;
}

/**
 * A request replaces the retention and the destinations, so it would undo a change that was made
 * after its plan.
 *
 * @param planned undefined for a domain that is not registered
 */
export async function requireProtection(vm: string, planned: Protection | undefined) {
  if (JSON.stringify(await fetchProtection(vm)) === JSON.stringify(planned)) return;
  throw new ApiError(
    planned
      ? `The protection of ${vm} has changed in the meantime, so the plan was not applied.`
      : `A VM named ${vm} is already registered, so the plan was not applied.`,
    409,
    "Check the settings on its page, and open Protect there again.",
  );
}

type Schedule = { kind: string; name: string; keep: string };

/** The schedules of pools that apply to a VM until it gets its own. */
export function inheritedSchedules<T extends Schedule>(all: T[], vm: string, disks: string[]): T[] {
  if (all.some(({ kind, name }) => kind === "vm" && name === vm)) return [];
  const pools = disks.map((disk) => diskPath(disk).pool);
  return all.filter(
    ({ kind, name, keep }) => kind === "pool" && pools.includes(name) && keep !== "none",
  );
}
