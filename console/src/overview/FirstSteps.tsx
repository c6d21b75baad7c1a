// SPDX-License-Identifier: Apache-2.0
import type { ReactNode } from "react";
import { BackUpHostDialog } from "../host/BackUpHostDialog";
import { RestoreHostDialog } from "../host/RestoreHostDialog";
import { ProtectDialog } from "../protection/ProtectDialog";
import { FirstSnapshotDialog } from "../relocate/FirstSnapshotDialog";
import { CreatePoolDialog } from "../settings/poolDialogs";
import { ActionButton } from "../ui/ActionButton";
import { Card } from "../ui/page";

function Job(props: { title: string; text: string; children: ReactNode }) {
  return (
    <li>
      <div className="grow">
        <div className="name">{props.title}</div>
        <div className="muted">{props.text}</div>
      </div>
      {props.children}
    </li>
  );
}

export function FirstSteps({ hasPool, inCluster }: { hasPool: boolean; inCluster: boolean }) {
  return (
    <Card title="Get started">
      <ul className="rows">
        {!inCluster && (
          <Job
            title="Back up all VMs every night"
            text="The VMs keep running, and their disks stay where they are."
          >
            <ActionButton needs="admin" size="sm" variant="filled" dialog={<BackUpHostDialog />}>
              Back up this host
            </ActionButton>
          </Job>
        )}
        <Job
          title="Snapshot, revert and clone one VM"
          text="Its disks move into a pool, a directory that Varve manages, while it runs."
        >
          <ActionButton needs="admin" dialog={<FirstSnapshotDialog />}>
            Snapshot or clone
          </ActionButton>
          {!hasPool && (
            <ActionButton needs="admin" dialog={<CreatePoolDialog />}>
              Create pool
            </ActionButton>
          )}
          <ActionButton
            needs="admin"
            blocked={!hasPool && "Create a pool first."}
            dialog={<ProtectDialog />}
          >
            Protect a VM
          </ActionButton>
        </Job>
        <Job
          title="Replace a lost host"
          text="Its VMs come back from their backups, with their networks and schedules."
        >
          <ActionButton needs="admin" dialog={<RestoreHostDialog />}>
            Restore a host
          </ActionButton>
        </Job>
      </ul>
    </Card>
  );
}
