// SPDX-License-Identifier: Apache-2.0

import { Button } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { STATIC } from "../api/queries";
import { placeOption } from "../format/place";
import { useChoice } from "../ui/choice";
import { ErrorNote } from "../ui/states";
import { restorableQuery, useDestinations } from "./queries";

/** What is chosen at first. `source` tells VMs of one name apart. */
export type Preset = { location?: string; vm?: string; source?: string; snapshot?: string };

/** The chosen replica of a VM, and the fields that choose its location and then the VM. */
export function useReplicaChoice(preset: Preset) {
  const local = useQuery(restorableQuery());
  const destinations = useDestinations([]);
  const [location, locationField, typed] = useChoice({
    label: "Location",
    name: "location",
    options:
      destinations && !local.isPending
        ? [...new Set([...(local.data ?? []).map((each) => each.location), ...destinations])].map(
            placeOption,
          )
        : undefined,
    initial: preset.location,
    other: { label: "Another host", description: "USER@HOST:POOL, through ssh." },
    focus: true,
  });
  // Listing runs ssh, so it is not repeated, and does not follow each keystroke.
  const [confirmed, setConfirmed] = useState("");
  const enabled = location !== "" && (!typed || location === confirmed);
  const query = useQuery({ ...restorableQuery(location), ...STATIC, gcTime: 0, enabled });
  const replicas = query.data ?? [];
  const [source, vmField] = useChoice({
    label: "Replica",
    name: "source",
    options: query.isLoading
      ? undefined
      : replicas.map((each) => ({
          value: each.source,
          label: each.source.slice(each.location.length + 1),
        })),
    initial: replicas.find((each) =>
      preset.source ? each.source === preset.source : each.vm === preset.vm,
    )?.source,
  });
  const fields = (
    <>
      {locationField}
      {typed && !query.data && (
        <Button
          variant="light"
          loading={query.isFetching}
          onClick={() => (enabled ? query.refetch() : setConfirmed(location))}
        >
          List its replicas
        </Button>
      )}
      {query.error && <ErrorNote error={query.error} />}
      {vmField}
    </>
  );
  return [replicas.find((each) => each.source === source), fields] as const;
}
