// SPDX-License-Identifier: Apache-2.0
import { Button, Checkbox, Stack } from "@mantine/core";
import { useState } from "react";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { command, option } from "../format/command";
import { plainTerms } from "../format/message";
import { place } from "../format/place";
import { count, sentence, stateTime } from "../format/units";
import { useNetworkMapping } from "../protection/choices";
import { OriginalImages, planRemarks, restoreRemarks } from "../protection/RestoreDialog";
import { WithheldQuestion } from "../protection/Withheld";
import { ActionDialog } from "../ui/ActionDialog";
import { CommandLine } from "../ui/CommandLine";
import { Brief, Details } from "../ui/Details";
import { Tag } from "../ui/page";
import { usePlan } from "../ui/plan";
import { useFlag } from "../ui/state";
import { Note, Warnings } from "../ui/states";
import { type Preset, useHostSource } from "./source";

type Report = Schemas["RestoredHost"];
type Step = Schemas["HostRestoreStep"];

const failures = (steps: Step[]) =>
  steps.flatMap(({ problem, cure }) => (problem ? `${problem}. ${cure ?? ""}` : []));

function remarks({ done, steps, vms, withheld, skipped, hooks, warnings = [] }: Report): string[] {
  const ofVm = done ? restoreRemarks : planRemarks;
  return [
    ...failures(steps),
    ...vms.flatMap((vm) => failures(vm.steps).map((text) => `VM ${vm.name}: ${text}`)),
    ...withheld.map(
      (to) => `Nothing is sent to ${place(to)} until you repeat this with “The old host is gone”.`,
    ),
    ...(hooks.length > 0 ? ["Alerts and other hooks are not restored. Set them again."] : []),
    ...vms.flatMap(({ name, restored }) =>
      (restored ? ofVm(restored) : []).map((text) => `VM ${name}: ${text}`),
    ),
    ...(done ? vms : []).flatMap((vm) =>
      vm.withheld.map(({ item }) => `VM ${vm.name}: ${item} is withheld until you decide`),
    ),
    ...skipped.map((each) => `Skips ${each}`),
    ...warnings,
  ];
}

const vmsIn = ({ vms }: Report, state: Schemas["HostRestoreState"]) =>
  count(vms.filter((vm) => vm.state === state).length, "VM");

const stepLines = (steps: Step[]) =>
  steps
    .filter(({ problem }) => !problem)
    .map(({ part, text }) => (
      <div key={`${part} ${text}`} className="small">
        {sentence(part)}: <Brief>{plainTerms(text)}</Brief>
      </div>
    ));

type AttachProps = { vm: string; files: string[]; onAttach: (files: string[]) => void };

function AttachQuestion({ vm, files, onAttach }: AttachProps) {
  if (files.length === 0) return null;
  return (
    <Note tone="warn" title={`Are these the disks of ${vm}?`}>
      <div>Only the source says so. Its guest could read and write them.</div>
      {files.map((file) => (
        <div key={file}>
          <code>{file}</code>
        </div>
      ))}
      <Button variant="default" onClick={() => onAttach(files)}>
        Attach them as they are
      </Button>
    </Note>
  );
}

function showPlan(report: Report, onAttach: AttachProps["onAttach"]) {
  const overwritten = report.vms
    .filter(({ restored }) => restored?.images?.some(({ action }) => action === "overwrite"))
    .map(({ name }) => name);
  return (
    <Stack gap="xs">
      {overwritten.length > 0 && (
        <Note tone="bad" title={`Overwrites the existing disks of ${overwritten.join(", ")}`}>
          Their current contents are saved in a snapshot first. To skip a VM, use “VMs to leave
          out”.
        </Note>
      )}
      <Note tone="info" title={`Restores ${vmsIn(report, "planned")}`}>
        {stepLines(report.steps)}
      </Note>
      <Warnings of={remarks(report)} />
      {report.vms.map(({ name, state, restored, steps, unconfirmed = [], withheld }) => (
        <div key={name}>
          <span className="name">{name}</span>{" "}
          <Tag tone={state === "failed" ? "bad" : undefined}>
            {restored ? `as of ${stateTime(restored.taken)}` : state}
          </Tag>
          {stepLines(steps)}
          <OriginalImages images={restored?.images ?? []} />
          <AttachQuestion vm={name} files={unconfirmed} onAttach={onAttach} />
          <WithheldQuestion vm={name} changes={[...(restored?.changes ?? []), ...withheld]} />
        </div>
      ))}
      {report.hooks.length > 0 && (
        <Details label="The old hooks">
          <CommandLine text={report.hooks.join("\n")} />
        </Details>
      )}
    </Stack>
  );
}

export function RestoreHostDialog(preset: Preset) {
  const source = useHostSource(preset, "restore");
  const [toOriginal, originalInput] = useFlag(true);
  const [replace, replaceInput] = useFlag();
  const [attach, setAttach] = useState<string[]>([]);
  const [start, startInput] = useFlag(true);
  const [takeOver, takeOverInput] = useFlag();
  const [trustDefinition, trustInput] = useFlag();
  const [allowDamage, damageInput] = useFlag();
  const [network, networkOptions, networkField] = useNetworkMapping(true);
  const body = {
    ...source.body,
    toOriginal,
    replace,
    attach,
    start,
    takeOver,
    trustDefinition,
    allowDamage,
    network,
  };
  const restore = (dryRun: boolean) =>
    result((dryRun ? api : longApi).POST("/host-restores", { body: { ...body, dryRun } }));
  const plan = usePlan(
    body,
    () => restore(true),
    (report) => showPlan(report, (files) => setAttach([...attach, ...files])),
  );
  async function run() {
    const report = await restore(false);
    return {
      text: `Restored ${vmsIn(report, "restored")}.${report.ok ? "" : " Some steps have failed; repeat the restore to do what is left."}`,
      failed: !report.ok,
      warnings: remarks(report),
      page: "/",
    };
  }
  return (
    <ActionDialog
      title="Restore a host"
      submitLabel="Restore"
      command={command(
        "vm restore",
        source.options,
        toOriginal && "--to-original",
        replace && "--replace",
        attach.flatMap((file) => option("--attach", file)),
        start && "--start",
        takeOver && "--take-over",
        trustDefinition && "--trust-definition",
        allowDamage && "--allow-damage",
        networkOptions,
      )}
      ready={source.ready}
      plan={plan}
      run={run}
    >
      <div>
        Restores what this host lacks. Intact disks keep their data, unless you choose an earlier
        time. <strong>Keep the old host off</strong>: its VMs have the same MAC addresses.
      </div>
      {source.fields}
      <Checkbox
        label="Write disks to their original paths"
        description="For disks that were left in place. Otherwise the VMs run from the pool."
        name="toOriginal"
        {...originalInput}
      />
      <Checkbox
        label="Restore over existing VMs"
        description="For an earlier time, or damaged disks. They must be off, and are saved in a snapshot first."
        name="replace"
        {...replaceInput}
      />
      <Checkbox label="Start the VMs that were running" name="start" {...startInput} />
      <Checkbox
        label="The old host is gone"
        description="This host continues its backups, and deletes those that expire."
        name="takeOver"
        {...takeOverInput}
      />
      <Checkbox
        label="Trust the definitions"
        description="Keeps host paths and devices. Anyone who can write to the source then controls this host."
        name="trustDefinition"
        {...trustInput}
      />
      <Details label="More settings">
        {source.moreFields}
        {networkField}
        <Checkbox label="Replace damaged blocks with zeros" name="allowDamage" {...damageInput} />
      </Details>
    </ActionDialog>
  );
}
