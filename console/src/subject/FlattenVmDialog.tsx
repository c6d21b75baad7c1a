// SPDX-License-Identifier: Apache-2.0
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { command } from "../format/command";
import { count, size } from "../format/units";
import { ActionDialog } from "../ui/ActionDialog";
import { usePlan } from "../ui/plan";
import { Note } from "../ui/states";

function showPlan({ vm, disks }: Schemas["VmFlattening"]) {
  if (disks.length === 0) {
    return (
      <Note tone="info" title={`${vm} is already independent`}>
        None of its disks is a fast clone.
      </Note>
    );
  }
  return disks.map(({ disk, movedBytes, grownBytes, freedBytes }) => (
    <Note key={disk} tone="info" title={disk}>
      Copies {size(movedBytes)}, allocates {size(grownBytes)}, and frees {size(freedBytes)}.
    </Note>
  ));
}

export function FlattenVmDialog({ vm }: { vm: string }) {
  const flatten = (dryRun: boolean) =>
    result(
      (dryRun ? api : longApi).POST("/vms/{vm}/flatten", {
        params: { path: { vm } },
        body: { dryRun, background: true },
      }),
    );
  const plan = usePlan({}, () => flatten(true), showPlan);
  async function run() {
    const { disks, warnings } = await flatten(false);
    const text =
      disks.length === 0
        ? `${vm} is already independent.`
        : `Queued the flattening of ${count(disks.length, "disk")} of ${vm}.`;
    return { text, warnings };
  }
  return (
    <ActionDialog
      title={`Flatten ${vm}`}
      submitLabel="Flatten"
      command={command("vm flatten", vm, "--background")}
      plan={plan}
      run={run}
    >
      <div>
        Copies the data that its disks share with their originals, so that it becomes a full clone.
        The VM may keep running.
      </div>
    </ActionDialog>
  );
}
