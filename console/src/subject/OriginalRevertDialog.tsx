// SPDX-License-Identifier: Apache-2.0

import { api, result, resultWith, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { command } from "../format/command";
import { place } from "../format/place";
import { useExcludedDisks } from "../protection/choices";
import { ORIGINAL_EFFECT, OriginalImages, RESTART_EFFECT } from "../protection/RestoreDialog";
import { ActionDialog } from "../ui/ActionDialog";
import { usePlan } from "../ui/plan";
import { Note, Warnings } from "../ui/states";
import { isRunning } from "./subject";

const REVERT = "/vms/{vm}/snapshots/{snapshot}/revert";

type Props = {
  vm: Schemas["Vm"];
  name: string;
  /** The snapshot as NAME#ID. */
  target: string;
};

/** Reverts a VM whose disks were left in place. The plan shows the paths before any is written. */
export function OriginalRevertDialog({ vm: subject, name, target }: Props) {
  const vm = subject.name;
  const restart = isRunning({ vm: subject });
  const [exclude, excludeOptions, excludeField] = useExcludedDisks();
  const params = { path: { vm, snapshot: target } };
  const body = { toOriginal: true, restart, exclude };
  const plan = usePlan(
    body,
    () =>
      resultWith(
        "needsConfirmation",
        api.POST(REVERT, { params, body: { ...body, dryRun: true } }),
      ),
    ({ images, fetchFrom, definitionChanges, warnings = [] }) => (
      <>
        {fetchFrom && <Note tone="info">This state is first fetched from {place(fetchFrom)}.</Note>}
        <OriginalImages images={images} />
        <Warnings
          of={[...definitionChanges.map(({ item, detail }) => `${item}: ${detail}`), ...warnings]}
        />
      </>
    ),
  );
  async function run() {
    const { definitionChanges, warnings = [] } = await result(
      longApi.POST(REVERT, { params, body }),
    );
    return {
      text: `Wrote ${name} to the original images of ${vm}.`,
      warnings: [...definitionChanges.map(({ item, detail }) => `${item}: ${detail}`), ...warnings],
    };
  }
  return (
    <ActionDialog
      title={`Revert ${vm} to ${name}`}
      submitLabel={restart ? "Revert and restart" : "Write to the original images"}
      destructive
      command={command(
        "vm revert",
        `${vm}@${name}`,
        !subject.program && "--to-original",
        restart && "--restart",
        excludeOptions,
      )}
      plan={plan}
      run={run}
    >
      <Note tone="info">{ORIGINAL_EFFECT}</Note>
      {restart && <Note tone="warn">{RESTART_EFFECT}</Note>}
      {excludeField}
    </ActionDialog>
  );
}
