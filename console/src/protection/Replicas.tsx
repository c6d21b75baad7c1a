// SPDX-License-Identifier: Apache-2.0

import { useQuery } from "@tanstack/react-query";
import { Fragment } from "react";
import { Link } from "wouter";
import { diskPath, diskUrl } from "../api/address";
import type { Schemas } from "../api/client";
import { vmsQuery } from "../api/queries";
import { count } from "../format/units";
import { disksOf } from "../subject/subject";
import { ActionButton } from "../ui/ActionButton";
import { type ListRow, LongList } from "../ui/LongList";
import { Card, Tag, Time } from "../ui/page";
import { Empty, Loaded } from "../ui/states";
import { BootTestDialog } from "./BootTestDialog";
import { copiesQuery, isRemote, restorableQuery } from "./queries";
import { RestoreDialog } from "./RestoreDialog";

type Props = { replica: Schemas["RestorableVm"] };

const addresses = ({ location, disks }: Props["replica"]) =>
  disks.map((disk) => `${location}/${disk}`);

/** The replicas in this host's pools: those of VMs, those of single disks, and all their disks. */
export function useLocalReplicas() {
  const vms = useQuery(restorableQuery());
  const copies = useQuery(copiesQuery);
  const ofVms = new Set(vms.data?.flatMap(addresses));
  const single = (copies.data?.copies ?? [])
    .filter(({ to, last }) => last && !isRemote(to))
    .map((copy) => ({
      copy,
      address: copy.to.includes("/") ? copy.to : `${copy.to}/${diskPath(copy.disk).disk}`,
    }))
    .filter(({ address }) => !ofVms.has(address));
  return {
    vms,
    single,
    disks: new Set([...ofVms, ...single.map(({ address }) => address)]),
    loading: vms.isPending || copies.isPending,
  };
}

export function ReplicaButtons({ replica }: Props) {
  const { vm, location, source, snapshots } = replica;
  const blocked = snapshots.length === 0 && "It has no snapshot of the whole VM. Replicate the VM.";
  return (
    <>
      <ActionButton
        needs="admin"
        blocked={blocked}
        aria-label={`Restore ${source}`}
        dialog={<RestoreDialog location={location} vm={vm} source={source} />}
      >
        Restore
      </ActionButton>
      <ActionButton
        blocked={blocked}
        aria-label={`Test ${source}`}
        dialog={<BootTestDialog vm={vm} replica={replica} />}
      >
        Test
      </ActionButton>
    </>
  );
}

/** Mirrors can be restored like a replica, so the server lists them as one. */
export const isMirrorOf = (vms: Schemas["Vm"][], replica: Props["replica"]) =>
  vms.some((vm) => vm.mirrored && disksOf(vm).some((disk) => addresses(replica).includes(disk)));

/** `mirror` is undefined until the VMs are known. */
export function ReplicaRow({ replica, mirror }: Props & { mirror: boolean | undefined }) {
  const { vm, location, snapshots } = replica;
  const newest = snapshots.at(-1);
  return (
    <li>
      <div className="grow">
        <span className="name">{vm}</span>{" "}
        <Tag tone="info">
          {mirror === undefined ? "copy" : mirror ? "mirror" : "replica"} in {location}
        </Tag>
        <div className="muted small">
          {count(snapshots.length, "VM snapshot")}
          {newest && (
            <>
              , the newest taken <Time value={newest.taken} />
            </>
          )}
          {addresses(replica).map((disk) => (
            <Fragment key={disk}>
              {" · "}
              <Link href={diskUrl(disk)}>{disk}</Link>
            </Fragment>
          ))}
        </div>
      </div>
      <ReplicaButtons replica={replica} />
    </li>
  );
}

export function Replicas() {
  const { vms, single } = useLocalReplicas();
  const registered = useQuery({ ...vmsQuery, refetchInterval: false }).data;
  const mayHaveMirrors = registered?.some((vm) => vm.mirrored) ?? true;
  const restore = (
    <ActionButton needs="admin" dialog={<RestoreDialog />}>
      Restore a VM
    </ActionButton>
  );
  return (
    <Card
      title={`${mayHaveMirrors ? "Mirrors and replicas" : "Replicas"} on this host`}
      actions={restore}
    >
      <Loaded query={vms}>
        {(replicas) =>
          replicas.length + single.length === 0 ? (
            <Empty title="No available pool has a mirror or replica">
              A VM can also be restored from a backup, or from a replica on another host.
            </Empty>
          ) : (
            <LongList
              noun="copies"
              rows={[
                ...replicas.map(
                  (each): ListRow => [
                    each.source,
                    <ReplicaRow
                      key={each.source}
                      replica={each}
                      mirror={registered && isMirrorOf(registered, each)}
                    />,
                  ],
                ),
                ...single.map(
                  ({ copy, address }): ListRow => [
                    address,
                    <li key={address}>
                      <div className="grow">
                        <span className="name">{copy.disk}</span>{" "}
                        <Tag tone="info">replica in {copy.to}</Tag>
                        <div className="muted small">
                          A single disk · <Link href={diskUrl(address)}>{address}</Link>
                        </div>
                      </div>
                    </li>,
                  ],
                ),
              ]}
            />
          )
        }
      </Loaded>
    </Card>
  );
}
