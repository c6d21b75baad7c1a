// SPDX-License-Identifier: Apache-2.0

import { Button } from "@mantine/core";
import { ProtectGroupDialog, SnapshotGroupDialog } from "../subject/groupDialogs";
import { ActionButton } from "../ui/ActionButton";
import { ActionItem, ActionMenu } from "../ui/ActionMenu";
import { isPending, useBatch } from "./batch";
import { ProtectManyDialog, SnapshotManyDialog, TestManyDialog } from "./batchDialogs";
import { type Row, rowTarget } from "./rows";

export function SelectionBar({ rows, onClear }: { rows: Row[]; onClear: () => void }) {
  const blocked =
    useBatch()?.outcomes.some(isPending) && "Wait until the previous selection has finished.";
  if (rows.length === 0) return null;
  const vms = rows.map(({ name }) => name);
  const targets = rows.map(rowTarget);
  return (
    <section className="selection-bar" aria-label="Selection">
      <span className="name">{rows.length} selected</span>
      <ActionButton
        needs="admin"
        variant="filled"
        blocked={blocked}
        dialog={<ProtectManyDialog rows={rows} />}
      >
        Protect
      </ActionButton>
      <ActionButton blocked={blocked} dialog={<SnapshotManyDialog rows={rows} />}>
        Take snapshots
      </ActionButton>
      <ActionButton blocked={blocked} dialog={<TestManyDialog rows={rows} />}>
        Test boot
      </ActionButton>
      {rows.length > 1 && rows.every(({ kind }) => kind === "vm") && (
        <ActionMenu text="Group" label="Group">
          <ActionItem dialog={<SnapshotGroupDialog vms={vms} targets={targets} />}>
            Take a group snapshot
          </ActionItem>
          <ActionItem needs="admin" dialog={<ProtectGroupDialog vms={vms} targets={targets} />}>
            Protect as a group
          </ActionItem>
        </ActionMenu>
      )}
      <Button variant="default" size="xs" onClick={onClear}>
        Clear selection
      </Button>
    </section>
  );
}
