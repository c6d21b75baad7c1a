// SPDX-License-Identifier: Apache-2.0

import { Group, Radio, Stack, TextInput } from "@mantine/core";
import { useState } from "react";
import { vmUrl } from "../api/address";
import { api, listWithWarnings, result } from "../api/client";
import { longApi } from "../api/operations";
import { command } from "../format/command";
import { rowName } from "../overview/rows";
import { useDomainChoice } from "../protection/choices";
import { useNameFromTime } from "../subject/TakeDialog";
import { ActionDialog } from "../ui/ActionDialog";
import { usePlan } from "../ui/plan";
import { useText } from "../ui/state";
import { Note, Warnings } from "../ui/states";
import { showPlan } from "./relocateDialogs";

/**
 * Adopts a libvirt domain, and takes a snapshot of it or clones it.
 *
 * @param given the domain, or a VM without a disk in a pool; by default the user chooses one
 */
export function FirstSnapshotDialog({ given }: { given?: string }) {
  const [chosen, domainField] = useDomainChoice("vm", !given);
  const vm = given ?? chosen;
  const [action, setAction] = useState("snapshot");
  const clones = action === "clone";
  const [snapshot, snapshotInput] = useText(useNameFromTime("manual"));
  const [clone, cloneInput] = useText();
  const plan = usePlan(
    { vm },
    () => listWithWarnings(api.GET("/vm-adoptions/preview", { params: { query: { vms: [vm] } } })),
    ({ items, warnings }) => (
      <>
        {items.length === 0 && <Note tone="info" title="Its disks stay where they are" />}
        {items.map(({ vm, pool, newDirectory, report, undo, partial }) => (
          <Stack key={vm} gap="xs">
            {newDirectory && (
              <Note tone="info" title={`Creates the pool ${pool}`}>
                In {newDirectory}, on the file system of the images.
              </Note>
            )}
            {showPlan(report)}
            {!partial && (
              <Note tone="info" title="To undo it">
                Choose Release from Varve on the VM's page, or run <code>{undo}</code>
              </Note>
            )}
          </Stack>
        ))}
        <Warnings of={warnings ?? []} />
      </>
    ),
  );

  async function run() {
    const params = { path: { vm } };
    if (clones) {
      const { warnings = [], clones: made } = await result(
        longApi.POST("/vms/{vm}/clones", { params, body: { name: clone, adopt: true } }),
      );
      return {
        text: `Created the clone ${clone}.`,
        warnings: [...warnings, ...made.flatMap((each) => each.warnings)],
        page: vmUrl(clone),
      };
    }
    const taken = await result(
      longApi.POST("/vms/{vm}/snapshots", { params, body: { name: snapshot, adopt: true } }),
    );
    return {
      text: `Took the snapshot ${snapshot}.`,
      warnings: taken.warnings,
      page: vmUrl(taken.vm),
    };
  }

  const domain = vm || "DOMAIN";
  return (
    <ActionDialog
      title={`Snapshot or clone ${given ? rowName({ name: given }) : "a libvirt VM"}`}
      submitLabel={clones ? "Adopt and clone" : "Adopt and take snapshot"}
      command={
        clones
          ? command("vm clone", domain, clone || "NAME", "--adopt")
          : command("vm snapshot", `${domain}@${snapshot}`, "--adopt")
      }
      ready={vm !== ""}
      plan={plan}
      run={run}
    >
      {!given && domainField}
      <Radio.Group
        label="Action"
        description="Its disks first move into a pool. The VM can keep running."
        value={action}
        onChange={setAction}
      >
        <Group mt={6}>
          <Radio value="snapshot" label="Take a snapshot" />
          <Radio value="clone" label="Create a clone" />
        </Group>
      </Radio.Group>
      <TextInput label="Name" name="name" required {...(clones ? cloneInput : snapshotInput)} />
    </ActionDialog>
  );
}
