// SPDX-License-Identifier: Apache-2.0

import { IconCheck } from "@tabler/icons-react";
import { AdoptVmDialog } from "../relocate/relocateDialogs";
import { CreatePoolDialog } from "../settings/poolDialogs";
import { ActionButton } from "../ui/dialogs";
import { Card, Tag } from "../ui/page";
import { AddVmDialog, AdoptDiskDialog, CreateDiskDialog } from "./setupDialogs";

export function FirstSteps({ hasPool }: { hasPool: boolean }) {
  const blocked = !hasPool && "Create a pool first.";
  return (
    <Card title="Get started">
      <ol className="rows">
        <li>
          <Tag tone="good">{hasPool ? <IconCheck size={14} aria-label="Done" /> : 1}</Tag>
          <div className="grow">
            <div className="name">Create a pool</div>
            <div className="muted">
              A pool is a directory in which Varve keeps disks and their snapshots.
            </div>
          </div>
          <ActionButton
            needs="admin"
            variant={hasPool ? "default" : "filled"}
            dialog={<CreatePoolDialog />}
          >
            Create pool
          </ActionButton>
        </li>
        <li>
          <Tag tone="good">2</Tag>
          <div className="grow">
            <div className="name">Bring in a VM</div>
            <div className="muted">A libvirt VM moves in with all its disks, while it runs.</div>
          </div>
          <ActionButton
            needs="admin"
            blocked={blocked}
            variant={hasPool ? "filled" : "default"}
            dialog={<AdoptVmDialog />}
          >
            Adopt VM
          </ActionButton>
        </li>
        <li>
          <Tag>or</Tag>
          <div className="grow">
            <div className="name">Start with a disk</div>
            <div className="muted">
              Adopt the qcow2 image of a stopped VM, or create an empty disk. Then add its VM.
            </div>
          </div>
          <ActionButton blocked={blocked} dialog={<CreateDiskDialog />}>
            Create disk
          </ActionButton>
          <ActionButton needs="admin" blocked={blocked} dialog={<AdoptDiskDialog />}>
            Adopt image
          </ActionButton>
          <ActionButton needs="admin" blocked={blocked} dialog={<AddVmDialog />}>
            Add VM
          </ActionButton>
        </li>
      </ol>
    </Card>
  );
}
