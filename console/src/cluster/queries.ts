// SPDX-License-Identifier: Apache-2.0
import { queryOptions } from "@tanstack/react-query";
import { api, result } from "../api/client";

/** A host fails without an event, and its lease lasts five seconds. */
const REFRESH_MILLIS = 3000;

export const clusterQuery = queryOptions({
  queryKey: ["cluster"],
  refetchInterval: (query) => (query.state.data?.id ? REFRESH_MILLIS : false),
  queryFn: () => result(api.GET("/cluster")),
});

export const clusterVmsQuery = queryOptions({
  queryKey: ["cluster", "vms"],
  refetchInterval: REFRESH_MILLIS,
  queryFn: () => result(api.GET("/cluster/vms")),
});

export const ownersQuery = queryOptions({
  queryKey: ["owners"],
  refetchInterval: REFRESH_MILLIS,
  queryFn: () => result(api.GET("/owners")),
});

export const migrationsQuery = queryOptions({
  queryKey: ["migrations"],
  refetchInterval: REFRESH_MILLIS,
  queryFn: () => result(api.GET("/migrations")),
});
