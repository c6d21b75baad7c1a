// SPDX-License-Identifier: Apache-2.0
import { useQuery } from "@tanstack/react-query";
import { diskPath, poolsOf } from "../api/address";
import type { Schemas } from "../api/client";
import { schedulesQuery } from "../api/queries";
import { ReplicateDialog } from "../settings/ReplicateDialog";
import { ReplicationRow } from "../settings/Replication";
import { ScheduleDialog } from "../settings/ScheduleDialog";
import { ScheduleRow } from "../settings/Schedules";
import { disksOf } from "../subject/subject";
import { ActionButton } from "../ui/ActionButton";
import { Card } from "../ui/page";
import { Empty, ErrorNote, Loaded } from "../ui/states";
import { BootTests } from "./BootTests";
import { PolicyDialog } from "./policy";
import { copiesQuery, isRemote, restorableQuery } from "./queries";
import { isMirrorOf, ReplicaButtons, ReplicaRow } from "./Replicas";
import { RestoreDialog } from "./RestoreDialog";

type Props = { vm: Schemas["Vm"] };

/** The schedules of the VM, of its disks and of their pools. */
function VmSchedules({ vm }: Props) {
  const disks = disksOf(vm);
  const names = { vm: [vm.name], disk: disks, pool: disks.map((disk) => diskPath(disk).pool) };
  const query = useQuery({
    ...schedulesQuery,
    select: ({ schedules }) => schedules.filter(({ kind, name }) => names[kind].includes(name)),
  });
  const add = query.data?.every(({ kind }) => kind !== "vm") && (
    <ActionButton dialog={<ScheduleDialog what={`vm:${vm.name}`} />}>Add schedule</ActionButton>
  );
  const actions = (
    <>
      {add}
      <ActionButton needs="admin" dialog={<PolicyDialog vm={vm.name} />}>
        Policy
      </ActionButton>
    </>
  );
  return (
    <Card title="Schedule" actions={actions}>
      <Loaded query={query}>
        {(schedules) =>
          schedules.length === 0 ? (
            <Empty title="No schedule">Snapshots are taken only on request.</Empty>
          ) : (
            <ul className="rows">
              {schedules.map((each) => (
                <ScheduleRow key={`${each.kind} ${each.name}`} schedule={each} />
              ))}
            </ul>
          )
        }
      </Loaded>
    </Card>
  );
}

/** A row for each destination, and for each replica here that this host no longer updates. */
function VmReplicas({ vm }: Props) {
  const what = `vm:${vm.name}`;
  const disks = disksOf(vm);
  const sent = useQuery({
    ...copiesQuery,
    select: ({ copies }) => copies.filter(({ disk }) => disks.includes(disk)),
  });
  const isUnreadable = useQuery(copiesQuery).data?.unreadablePools.some(({ pool }) =>
    poolsOf(disks).includes(pool),
  );
  const stored = useQuery(restorableQuery());
  const replicas = (stored.data ?? []).filter((each) =>
    each.id && vm.id ? each.id === vm.id : each.vm === vm.name,
  );
  const destinations = [...new Set(sent.data?.map(({ to }) => to))];
  const others = replicas.filter(({ location }) => !destinations.includes(location));

  function buttons(to: string) {
    const replica = replicas.find(({ location }) => location === to);
    if (replica) return <ReplicaButtons replica={replica} />;
    return (
      isRemote(to) && (
        <ActionButton
          needs="admin"
          dialog={<RestoreDialog location={to} vm={vm.name} id={vm.id} />}
        >
          Restore
        </ActionButton>
      )
    );
  }

  const replicate = (
    <ActionButton dialog={<ReplicateDialog what={what} disks={disks} />}>Replicate</ActionButton>
  );
  return (
    <Card title="Replicas and backups" actions={replicate}>
      {stored.error && <ErrorNote error={stored.error} />}
      <Loaded query={sent}>
        {(copies) =>
          copies.length + others.length === 0 ? (
            isUnreadable ? (
              <Empty title="Unknown while its pool is unavailable" />
            ) : (
              <Empty title="No replica or backup">
                A snapshot is lost with its pool. Copy it to other storage.
              </Empty>
            )
          ) : (
            <ul className="rows">
              {destinations.map((to) => (
                <ReplicationRow
                  key={to}
                  what={what}
                  to={to}
                  copies={copies.filter((each) => each.to === to)}
                  disks={disks.length}
                >
                  {buttons(to)}
                </ReplicationRow>
              ))}
              {others.map((each) => (
                <ReplicaRow key={each.source} replica={each} mirror={isMirrorOf([vm], each)} />
              ))}
            </ul>
          )
        }
      </Loaded>
    </Card>
  );
}

export function ProtectionTab({ vm }: Props) {
  return (
    <>
      <VmSchedules vm={vm} />
      <VmReplicas vm={vm} />
      <BootTests vm={vm.name} />
    </>
  );
}
