// SPDX-License-Identifier: Apache-2.0
import { useQuery } from "@tanstack/react-query";
import { poolsQuery } from "../api/queries";
import { useChoice } from "../ui/choice";

/**
 * The chosen pool, by default the one with the most disks or else `main`, and the field that chooses it.
 *
 * @param avoid a pool that is unlikely to be wanted, and so is listed last
 */
export function usePoolChoice({ except = "", avoid = "", name = "pool" } = {}) {
  const options = useQuery(poolsQuery)
    .data?.filter((pool) => pool.name !== except)
    .toSorted(
      (a, b) =>
        Number(a.name === avoid) - Number(b.name === avoid) ||
        b.disks - a.disks ||
        Number(b.name === "main") - Number(a.name === "main"),
    )
    .map((pool) => pool.name);
  return useChoice({ label: "Pool", name, options });
}
