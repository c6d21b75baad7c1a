// SPDX-License-Identifier: Apache-2.0

import { Group } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useLocation } from "wouter";
import { diskPath, diskUrl, vmUrl, withId } from "../api/address";
import type { Schemas } from "../api/client";
import { vmSpaceQuery } from "../api/queries";
import { repositoryUrl } from "../backup/repositoryDialogs";
import { place, repositoryOf } from "../format/place";
import { size, stateTime } from "../format/units";
import { restorableQuery } from "../protection/queries";
import { RestoreDialog } from "../protection/RestoreDialog";
import { ActionButton } from "../ui/ActionButton";
import { Tag, Time } from "../ui/page";
import { OriginalRevertDialog } from "./OriginalRevertDialog";
import { RevertDialog } from "./RevertDialog";

type Props = { vm: Schemas["Vm"]; disk: string; state: Schemas["TimelineState"] };

/** The nearest page that shows the files of a state. */
function filesUrl({ vm, state }: Props, replicas: Schemas["RestorableVm"][]): string | undefined {
  const query = new URLSearchParams({ snapshot: state.name });
  if (state.local) return `${vmUrl(vm.name)}/files?${query}`;
  const replica = replicas.find(({ location }) => state.destinations.includes(location));
  // If two states have one name, the replica's snapshot of that name may be the other.
  if (replica && state.selector === state.name)
    return `${diskUrl(`${replica.location}/${replica.disks[0]}`)}/files?${query}`;
  const repository = state.destinations.map(repositoryOf).find(Boolean);
  const backup = `${vm.name}@${state.name}`;
  return (
    repository &&
    `${repositoryUrl(repository)}?${new URLSearchParams({ backup, source: vm.id ?? "" })}`
  );
}

/** A recoverable state, where it is stored, and the ways to recover it. */
export function StateRow(props: Props) {
  const { vm, disk, state } = props;
  const [, navigate] = useLocation();
  // Each row would poll on its own.
  const stored = useQuery({ ...restorableQuery(), refetchInterval: false, refetchOnMount: true });
  const replicas = (stored.data ?? []).filter((each) =>
    each.id && vm.id ? each.id === vm.id : each.vm === vm.name,
  );
  const spaces = useQuery({
    ...vmSpaceQuery(vm.name),
    refetchInterval: false,
    refetchOnMount: true,
  });
  const space = state.local ? spaces.data?.find(({ name }) => name === state.name) : undefined;
  const freed = space?.freedIfDeletedBytes;
  const target = withId(state.name, state.id);
  const files = filesUrl(props, replicas);
  const location = state.destinations[0] ?? (vm.mirrored ? diskPath(disk).pool : undefined);
  return (
    <li>
      <div className="grow">
        <Group gap={6}>
          <span className="name">{state.name}</span>
          {state.local && <Tag tone="good">{vm.mirrored ? "in its mirrors" : "on the VM"}</Tag>}
          {state.destinations.map((to) => (
            <Tag key={to}>{place(to)}</Tag>
          ))}
        </Group>
        <div className="muted small">
          {stateTime(state.taken)} · <Time value={state.taken} />
          {space && ` · uses ${size(space.allocatedBytes)}`}
          {typeof freed === "number" && `, deleting it frees ${size(Math.max(0, freed))}`}
        </div>
      </div>
      <Group gap="xs">
        <ActionButton
          aria-label={`Revert to ${state.name}`}
          needs={vm.mirrored ? "admin" : undefined}
          dialog={
            vm.mirrored ? (
              <OriginalRevertDialog vm={vm} name={state.selector} target={target} />
            ) : (
              <RevertDialog subject={{ vm, disk }} name={state.selector} target={target} />
            )
          }
        >
          Revert
        </ActionButton>
        <ActionButton
          needs="admin"
          aria-label={`Restore ${state.name}`}
          blocked={
            !location &&
            "No destination has it. Use Revert, or clone it under Snapshots to get a second VM."
          }
          dialog={<RestoreDialog location={location} vm={vm.name} id={vm.id} state={state} />}
        >
          Restore
        </ActionButton>
        <ActionButton
          aria-label={`Files of ${state.name}`}
          blocked={!files && "This replica cannot be browsed from here. Restore it first."}
          onClick={() => files && navigate(files)}
        >
          Files
        </ActionButton>
      </Group>
    </li>
  );
}
