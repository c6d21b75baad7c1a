// SPDX-License-Identifier: Apache-2.0
import { NativeSelect } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { poolsQuery } from "../api/queries";
import { useText } from "../ui/state";

/** The chosen pool, by default the one with the most disks, and the field that chooses it. */
export function usePoolChoice(except?: string) {
  const names = (useQuery(poolsQuery).data ?? [])
    .toSorted((a, b) => b.disks - a.disks)
    .map((pool) => pool.name)
    .filter((name) => name !== except);
  const [chosen, input] = useText();
  const pool = chosen || names[0] || "";
  return [
    pool,
    <NativeSelect key="pool" label="Pool" data={names} {...input} value={pool} />,
  ] as const;
}
