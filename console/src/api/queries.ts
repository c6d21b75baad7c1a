// SPDX-License-Identifier: Apache-2.0

import { focusManager, QueryCache, QueryClient, queryOptions } from "@tanstack/react-query";
import { diskPath } from "./address";
import { ApiError, api, result, resultWith } from "./client";
import { overviewMaxAge } from "./freshness";
import { leavePage } from "./login";

/** Guests write and VMs stop without an event, so queries are also repeated this often. */
const REFRESH_MILLIS = 15_000;

export const queryClient: QueryClient = new QueryClient({
  queryCache: new QueryCache({
    onError: (error, query) => {
      if (error instanceof ApiError && error.status === 401 && query.queryKey[0] !== "session") {
        void queryClient.invalidateQueries({ queryKey: ["session"] });
      }
    },
  }),
  defaultOptions: {
    queries: {
      retry: false,
      refetchInterval: REFRESH_MILLIS,
      // Data counts as stale after an event, or if it has missed a refresh.
      staleTime: 2 * REFRESH_MILLIS,
      refetchOnMount: "always",
      refetchOnWindowFocus: "always",
      networkMode: "always",
    },
    mutations: { networkMode: "always" },
  },
});

/** For queries that are expensive, and whose result no other operation changes. */
export const STATIC = {
  meta: { static: true },
  refetchInterval: false,
  refetchOnMount: true,
  refetchOnWindowFocus: false,
} as const;

/** Loading the page counts as an action. */
let lastAction = performance.now();
let disksOfHost = 0;

/** Reloads the screen after an action of this user. */
export function refresh(): Promise<void> {
  lastAction = performance.now();
  return reloadQueries();
}

/** Reloads everything on the screen. A hidden tab does so when it is shown again. */
export function reloadQueries(): Promise<void> {
  return queryClient.invalidateQueries({
    predicate: (query) => !query.meta?.static,
    refetchType: focusManager.isFocused() ? "active" : "none",
  });
}

/** Null if nobody is logged in. */
export const sessionQuery = queryOptions({
  queryKey: ["session"],
  ...STATIC,
  queryFn: () =>
    result(api.GET("/session")).catch((error: Error) => {
      if (!(error instanceof ApiError && error.status === 401)) throw error;
      if (queryClient.getQueryData(["session"])) leavePage();
      return null;
    }),
});

/** On a large host, the server may return an overview that it has collected for another request. */
export async function fetchOverview(selection: { noSpace: boolean; match?: string }) {
  const maxAge = overviewMaxAge(disksOfHost, performance.now() - lastAction);
  const query = { ...selection, maxAge };
  const overview = await result(api.GET("/overview", { params: { query } }));
  disksOfHost = overview.pools.reduce((sum, pool) => sum + pool.disks, 0);
  return overview;
}

/** Space takes longer to count, so the page shows the overview without it first. */
export const overviewQuery = (noSpace: boolean) =>
  queryOptions({
    queryKey: ["overview", noSpace],
    queryFn: () => fetchOverview({ noSpace }),
  });

export const poolsQuery = queryOptions({
  queryKey: ["pools"],
  queryFn: async () => (await result(api.GET("/pools"))).pools,
});

export const vmsQuery = queryOptions({
  queryKey: ["vms"],
  queryFn: async () => (await result(api.GET("/vms"))).vms,
});

export const vmQuery = (vm: string) =>
  queryOptions({
    queryKey: ["vm", vm],
    queryFn: () =>
      result(api.GET("/vms/{vm}", { params: { path: { vm }, query: { noSpace: true } } })),
  });

/** Slower than `vmQuery`, because it reads the indexes of all layers. */
export const vmSpaceQuery = (vm: string) =>
  queryOptions({
    queryKey: ["vm-space", vm],
    queryFn: async () =>
      (await result(api.GET("/vms/{vm}", { params: { path: { vm } } }))).snapshotSpace,
  });

export const diskQuery = (disk: string) =>
  queryOptions({
    queryKey: ["disk", disk],
    queryFn: () =>
      result(api.GET("/pools/{pool}/disks/{disk}", { params: { path: diskPath(disk) } })),
  });

export const treeQuery = (disk: string, noSpace: boolean) =>
  queryOptions({
    queryKey: ["tree", disk, noSpace],
    queryFn: async () => {
      const params = { path: diskPath(disk), query: { noSpace } };
      const { trees } = await resultWith(
        "trees",
        api.GET("/pools/{pool}/disks/{disk}/snapshots", { params }),
      );
      if (!trees[0]) throw new ApiError(`The server returned no tree for ${disk}.`, 500);
      return trees[0];
    },
  });

export const schedulesQuery = queryOptions({
  queryKey: ["schedules"],
  queryFn: () => result(api.GET("/schedules")),
});
