// SPDX-License-Identifier: Apache-2.0
import { queryOptions } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";

const ACTIVE_POLL_MILLIS = 1000;
const IDLE_POLL_MILLIS = 15_000;

export const runUrl = (id: string, vm?: string) =>
  `/runs/${id}${vm ? `?vm=${encodeURIComponent(vm)}` : ""}`;

export const isActive = ({ state }: { state: Schemas["RunState"] }) =>
  ["waiting", "running", "stopping"].includes(state);

const interval = (active: boolean | undefined) => (active ? ACTIVE_POLL_MILLIS : IDLE_POLL_MILLIS);

/** The newest runs, newest first. */
export const runsQuery = queryOptions({
  queryKey: ["runs"],
  queryFn: async () => (await result(api.GET("/runs"))).toReversed(),
  refetchInterval: (query) => interval(query.state.data?.some(isActive)),
});

export const runQuery = (run: string) =>
  queryOptions({
    queryKey: ["run", run],
    queryFn: () => result(api.GET("/runs/{run}", { params: { path: { run } } })),
    refetchInterval: (query) => interval(query.state.data && isActive(query.state.data)),
  });

export const nightsQuery = queryOptions({
  queryKey: ["nights"],
  queryFn: () =>
    result(
      api.GET("/nights", {
        params: { query: { zone: Intl.DateTimeFormat().resolvedOptions().timeZone } },
      }),
    ),
});
