// SPDX-License-Identifier: Apache-2.0
import { queryOptions, useQuery } from "@tanstack/react-query";
import { api, result } from "../api/client";
import { fetchOverview, poolsQuery } from "../api/queries";
import { concerns } from "../overview/verdict";

export const verificationsQuery = queryOptions({
  queryKey: ["verifications"],
  queryFn: () => result(api.GET("/verifications")),
});

/** The replicas that this host sends. */
export const copiesQuery = queryOptions({
  queryKey: ["copies"],
  queryFn: () => result(api.GET("/copies")),
});

/** The VMs that have replicas at a location, or in any pool of this host. */
export const restorableQuery = (source?: string) =>
  queryOptions({
    queryKey: ["restorable-vms", source],
    queryFn: () => result(api.GET("/restorable-vms", { params: { query: { source } } })),
  });

/** A VM's row of the overview, and the attention items about it and its disks. */
export const vmStatusQuery = (vm: string) =>
  queryOptions({
    queryKey: ["vm-status", vm],
    queryFn: async () => {
      const { rows, attention } = await fetchOverview({ match: vm, noSpace: true });
      const row = rows.find(({ kind, name }) => kind === "vm" && name === vm);
      return {
        row,
        attention: attention.filter((item) =>
          concerns(item, row ?? { kind: "vm", name: vm, disks: [] }),
        ),
      };
    },
  });

export const isRemote = (location: string) => location.includes(":");

/** The places for replicas: those in use, then the other pools. Undefined while they load. */
export function useDestinations(exceptPools: string[]): string[] | undefined {
  const pools = useQuery(poolsQuery);
  const copies = useQuery(copiesQuery);
  if (pools.isPending || copies.isPending) return undefined;
  const all = new Set([
    ...(copies.data?.copies ?? []).map(({ to }) => to),
    ...(pools.data ?? []).filter(({ kind }) => kind === "virtual").map(({ name }) => name),
  ]);
  return [...all].filter((each) => !exceptPools.includes(each));
}

export const repositoriesQuery = queryOptions({
  queryKey: ["repositories"],
  queryFn: () => result(api.GET("/repositories")),
});

/** Like `useDestinations`, with the repositories. Only for administrators. */
export function useProtectionDestinations(
  exceptPools: string[],
  withReadOnly = false,
): string[] | undefined {
  const places = useDestinations(exceptPools);
  const { data = [], isFetched } = useQuery(repositoriesQuery);
  // A partial list would give a form a default that changes.
  if (!isFetched) return undefined;
  const repositories = data.filter(({ asOf }) => withReadOnly || !asOf);
  return places && [...new Set([...places, ...repositories.map(({ name }) => `repo::${name}`)])];
}

export const backupsQuery = (repository: string) =>
  queryOptions({
    queryKey: ["backups", repository],
    // The provider bills each listing.
    refetchInterval: false,
    queryFn: () =>
      result(api.GET("/repositories/{repository}/backups", { params: { path: { repository } } })),
  });

export const rulesQuery = queryOptions({
  queryKey: ["host-rules"],
  // The server asks libvirt about each domain.
  refetchInterval: 120_000,
  staleTime: 240_000,
  queryFn: () => result(api.GET("/host-protection")),
});
