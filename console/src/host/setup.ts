// SPDX-License-Identifier: Apache-2.0
import { queryOptions } from "@tanstack/react-query";
import { api, result } from "../api/client";
import { STATIC } from "../api/queries";

/** A request that the dialog for the host's backups makes before it saves the rule. */
export type Step = { text: string; command: string; run: () => Promise<{ warnings?: string[] }> };

async function fetchSetup() {
  const [rules, { pools }, repositories, hooks, { vms }] = await Promise.all([
    result(api.GET("/host-protection")),
    result(api.GET("/pools")),
    result(api.GET("/repositories")),
    result(api.GET("/hooks")),
    result(api.GET("/vms")),
  ]);
  const poolNames = pools.map(({ name }) => name);
  return {
    rules,
    pools: pools.filter(({ kind }) => kind === "virtual"),
    poolNames,
    repositories,
    hooks,
    vms,
  };
}

export type Setup = Awaited<ReturnType<typeof fetchSetup>>;

/** What the host has already. It must not change while the dialog runs its steps. */
export const setupQuery = queryOptions({
  queryKey: ["host-setup"],
  ...STATIC,
  gcTime: 0,
  queryFn: fetchSetup,
});
