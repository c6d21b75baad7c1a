// SPDX-License-Identifier: Apache-2.0

import { Button } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import type { Schemas } from "../api/client";
import { STATIC } from "../api/queries";
import { placeOption } from "../format/place";
import { useChoice } from "../ui/choice";
import { ErrorNote } from "../ui/states";
import { restorableQuery, useDestinations } from "./queries";

/** What is chosen at first. `source` or `id` tells VMs of one name apart. */
export type Preset = { location?: string; vm?: string; id?: string | null; source?: string };

/** Undefined unless exactly one fits. */
function presetReplica({ vm, id, source }: Preset, replicas: Schemas["RestorableVm"][]) {
  const [found, another] = replicas.filter((each) =>
    source ? each.source === source : id && each.id ? each.id === id : each.vm === vm,
  );
  return another ? undefined : found;
}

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
  const initial = presetReplica(preset, replicas)?.source;
  // The first option is the default, and must not be another VM than the one that was asked for.
  const unmatched = preset.vm && !initial && replicas.length > 0;
  const [source, vmField] = useChoice({
    label: "VM",
    name: "source",
    options: query.isLoading
      ? undefined
      : [
          ...(unmatched ? [{ value: "", label: `None is known to be of ${preset.vm}` }] : []),
          ...replicas.map((each) => ({
            value: each.source,
            label: each.source.slice(each.location.length + 1),
          })),
        ],
    initial,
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
          List its VMs
        </Button>
      )}
      {query.error && <ErrorNote error={query.error} />}
      {vmField}
    </>
  );
  return [replicas.find((each) => each.source === source), fields] as const;
}
