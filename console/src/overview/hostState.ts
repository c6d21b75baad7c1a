// SPDX-License-Identifier: Apache-2.0
import { useQuery } from "@tanstack/react-query";
import { api, listWithWarnings, type Schemas } from "../api/client";
import { rulesQuery } from "../protection/queries";
import { useRoleBlock } from "../shell/session";
import { domainRows, withExceptions } from "./rows";

/** Adds the unregistered domains and the rules to an overview. */
export function useHostState(overview: Schemas["Overview"] | undefined) {
  const enabled = !useRoleBlock("admin");
  const domains = useQuery({
    queryKey: ["unregistered"],
    queryFn: () => listWithWarnings(api.GET("/domains")),
    enabled,
  });
  const rules = useQuery({ ...rulesQuery, enabled });
  const rows = withExceptions(
    [...(overview?.rows ?? []), ...domainRows((rules.isFetched && domains.data?.items) || [])],
    rules.data ?? [],
  );
  const complete = !enabled || (domains.isFetched && rules.isFetched);
  return {
    domains,
    rules,
    rows,
    complete,
  };
}
