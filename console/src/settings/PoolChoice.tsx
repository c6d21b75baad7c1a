// SPDX-License-Identifier: Apache-2.0
import { useQuery } from "@tanstack/react-query";
import { poolsQuery } from "../api/queries";
import { useChoice } from "../ui/choice";
import { poolOptions } from "./poolOptions";

/** The chosen pool, and the field that chooses it. See `poolOptions` for the default. */
export function usePoolChoice({ except = "", avoid = "", name = "pool", mirrors = false } = {}) {
  const pools = useQuery(poolsQuery).data?.filter((pool) => pool.name !== except);
  return useChoice({ label: "Pool", name, options: pools && poolOptions(pools, avoid, mirrors) });
}
