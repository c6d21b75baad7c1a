// SPDX-License-Identifier: Apache-2.0
import { Checkbox, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { vmQuery } from "../api/queries";
import { command, option } from "../format/command";
import { ActionDialog } from "../ui/ActionDialog";
import { useChoice } from "../ui/choice";
import type { Notice } from "../ui/notices";
import { usePlan } from "../ui/plan";
import { useFlag, useText } from "../ui/state";
import { Note } from "../ui/states";

function showPlan({ version, disks, keptDisks, restarts, undoObstacle }: Schemas["VmReset"]) {
  return (
    <Note tone={undoObstacle ? "bad" : "info"} title={`Returns to ${version ?? "its first state"}`}>
      Resets {disks.join(", ")}.{keptDisks.length > 0 && ` Keeps ${keptDisks.join(", ")}.`}
      {restarts && " The guest is powered off and started again."}
      {undoObstacle
        ? ` Its changes are lost: ${undoObstacle}.`
        : " Its changes are kept for 24 hours."}
    </Note>
  );
}

async function undo(vm: string, snapshot: string): Promise<Notice> {
  const { warnings } = await result(
    longApi.POST("/vms/{vm}/snapshots/{snapshot}/revert", {
      params: { path: { vm, snapshot } },
      body: { restart: true },
    }),
  );
  return { text: `Undid the reset of ${vm}.`, warnings };
}

export function ResetVmDialog({ vm, origin }: { vm: string; origin: Schemas["CloneOrigin"] }) {
  const template = origin.template ?? "";
  const versions =
    useQuery({ ...vmQuery(template), enabled: template !== "" }).data?.snapshots ?? [];
  const [chosen, versionField] = useChoice({
    label: "Version",
    name: "to",
    options: [
      { value: "", label: origin.snapshot ? `${template}@${origin.snapshot}, as now` : "As now" },
      ...versions
        .filter(({ name }) => name !== origin.snapshot)
        .map(({ name }) => `${template}@${name}`),
    ],
  });
  const [devices, devicesInput] = useText("");
  const exclude = devices.split(/[ ,]+/).filter(Boolean);
  const to = chosen || undefined;
  const resumable = versions.some(
    ({ name, memoryBytes }) =>
      memoryBytes > 0 && (to ? to === `${template}@${name}` : name === origin.snapshot),
  );
  const [wantsResume, resumeInput] = useFlag();
  const resume = resumable && wantsResume;
  const reset = (dryRun: boolean) =>
    result(
      (dryRun ? api : longApi).POST("/vms/{vm}/reset", {
        params: { path: { vm } },
        body: { to, exclude, resume, dryRun },
      }),
    );
  const plan = usePlan({ to, exclude, resume }, () => reset(true), showPlan);
  async function run() {
    const { version, undoSnapshot, warnings } = await reset(false);
    return {
      text: `Reset ${vm} to ${version ?? "its first state"}.`,
      warnings,
      undo: undoSnapshot ? () => undo(vm, undoSnapshot) : undefined,
    };
  }
  return (
    <ActionDialog
      title={`Reset ${vm}`}
      submitLabel="Reset"
      command={command(
        "vm reset",
        vm,
        option("--to", to),
        option("--exclude", exclude.join(",") || undefined),
        resume && "--resume",
      )}
      plan={plan}
      run={run}
    >
      <div>It keeps its name, addresses, seed, protection and snapshots.</div>
      {versionField}
      {resumable && (
        <Checkbox label="Resume from the snapshot's memory" name="resume" {...resumeInput} />
      )}
      <TextInput
        label="Disks to keep"
        description="Devices, such as vdb. Later resets keep them too, until you enter “none”."
        name="exclude"
        {...devicesInput}
      />
    </ActionDialog>
  );
}
