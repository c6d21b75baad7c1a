// SPDX-License-Identifier: Apache-2.0
import { Checkbox } from "@mantine/core";
import { result } from "../api/client";
import { longApi } from "../api/operations";
import { command } from "../format/command";
import { ActionDialog } from "../ui/ActionDialog";
import { useFlag } from "../ui/state";

export function StopVmDialog({ vm }: { vm: string }) {
  const [force, forceInput] = useFlag();
  async function run() {
    const { warnings } = await result(
      longApi.POST("/vms/{vm}/stop", { params: { path: { vm } }, body: { force } }),
    );
    return { text: `Stopped ${vm}.`, warnings };
  }
  return (
    <ActionDialog
      title={`Stop ${vm}`}
      submitLabel={force ? "Power off" : "Shut down"}
      destructive={force}
      command={command("vm stop", vm, force && "--force")}
      run={run}
    >
      <div>Varve asks the guest to shut down, and waits for up to three minutes.</div>
      <Checkbox
        label="Power off instead"
        name="force"
        description="The guest loses the data that it has not saved."
        {...forceInput}
      />
    </ActionDialog>
  );
}
