// SPDX-License-Identifier: Apache-2.0

import { IconCheck } from "@tabler/icons-react";
import { ProtectDialog } from "../protection/ProtectDialog";
import { CreatePoolDialog } from "../settings/poolDialogs";
import { ActionButton } from "../ui/ActionButton";
import { Card, Tag } from "../ui/page";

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
            <div className="name">Protect a VM</div>
            <div className="muted">
              A libvirt VM moves in while it runs, and gets snapshots, a replica and boot tests.
            </div>
          </div>
          <ActionButton
            needs="admin"
            blocked={blocked}
            variant={hasPool ? "filled" : "default"}
            dialog={<ProtectDialog />}
          >
            Protect a VM
          </ActionButton>
        </li>
      </ol>
    </Card>
  );
}
