// SPDX-License-Identifier: Apache-2.0
import { useQuery } from "@tanstack/react-query";
import { api, listWithWarnings, type Schemas } from "../api/client";
import { rulesQuery } from "../protection/queries";
import { useRoleBlock } from "../shell/session";
import { domainRows, withExceptions } from "./rows";
import { verdicts } from "./verdict";

type Polling = { refetchInterval?: number; refetchIntervalInBackground?: boolean };

/** Adds the unregistered domains and the rules to an overview, and judges the result. */
export function useHostState(overview: Schemas["Overview"] | undefined, polling: Polling = {}) {
  const enabled = !useRoleBlock("admin");
  const domains = useQuery({
    queryKey: ["unregistered"],
    queryFn: () => listWithWarnings(api.GET("/domains")),
    enabled,
    ...polling,
  });
  const rules = useQuery({ ...rulesQuery, enabled, ...polling });
  const rows = withExceptions(
    [...(overview?.rows ?? []), ...domainRows((rules.isFetched && domains.data?.items) || [])],
    rules.data ?? [],
  );
  const complete = !enabled || (domains.isFetched && rules.isFetched);
  const found = overview ? verdicts(rows, overview.attention, complete) : [];
  return {
    domains,
    rules,
    rows,
    complete,
    verdicts: found.filter(({ tone }) => tone !== "good" || !domains.error),
  };
}
