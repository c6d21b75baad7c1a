// SPDX-License-Identifier: Apache-2.0
import { Checkbox, TextInput } from "@mantine/core";
import { useLocation } from "wouter";
import { diskPath, diskUrl } from "../api/address";
import { api, result, type Schemas } from "../api/client";
import { command } from "../format/command";
import { count, size } from "../format/units";
import { usePoolChoice } from "../settings/PoolChoice";
import { type Subject, subjectName } from "../subject/subject";
import { ActionDialog } from "../ui/dialogs";
import { usePlan } from "../ui/plan";
import { useFlag, useText } from "../ui/state";
import { Note, Warnings } from "../ui/states";

type Report = Schemas["RelocationReport"] & { warnings?: string[] };

function remarks({ excluded, notes, warnings = [] }: Report): string[] {
  return [...excluded.map((each) => `Left as it is: ${each.source}`), ...notes, ...warnings];
}

function showPlan(report: Report) {
  return (
    <>
      {report.disks.map(({ from, to, snapshots, copyBytes }) => (
        <Note key={from} tone="info" title={`${from} becomes ${to}`}>
          {copyBytes > 0 ? `Copies about ${size(copyBytes)}` : "Copies nothing"}, and has{" "}
          {count(snapshots.length, "snapshot")} afterwards.
        </Note>
      ))}
      <Warnings of={remarks(report)} />
    </>
  );
}

export function AdoptVmDialog() {
  const [domain, domainInput] = useText();
  const [pool, poolField] = usePoolChoice();
  const [copy, copyInput] = useFlag();
  const body = { domain, pool, copy };
  const adopt = (dryRun: boolean) =>
    result(api.POST("/vm-adoptions", { body: { ...body, dryRun } }));
  const [ready, plan] = usePlan(body, () => adopt(true), showPlan);
  async function run() {
    const report = await adopt(false);
    return { text: `Adopted the VM ${report.vm}.`, warnings: remarks(report) };
  }
  return (
    <ActionDialog
      title="Adopt a libvirt VM"
      submitLabel="Adopt"
      command={command("vm adopt", domain || "DOMAIN", "--pool", pool, copy && "--copy")}
      ready={ready}
      run={run}
    >
      <TextInput
        label="Domain"
        description="Its name in libvirt. Its disks move into the pool, also while it runs."
        required
        data-autofocus
        {...domainInput}
      />
      {poolField}
      <Checkbox label="Copy the files, and leave the originals" {...copyInput} />
      {plan}
    </ActionDialog>
  );
}

export function ReleaseVmDialog({ vm }: { vm: string }) {
  const [, navigate] = useLocation();
  const [to, toInput] = useText("/var/lib/libvirt/images");
  const release = (dryRun: boolean) =>
    result(api.POST("/vms/{vm}/release", { params: { path: { vm } }, body: { to, dryRun } }));
  const [ready, plan] = usePlan({ to }, () => release(true), showPlan);
  async function run() {
    const report = await release(false);
    navigate("/");
    return { text: `Released ${vm} onto files in ${to}.`, warnings: remarks(report) };
  }
  return (
    <ActionDialog
      title={`Release ${vm}`}
      submitLabel="Release"
      command={command("vm release", vm, "--to", to || "DIRECTORY")}
      ready={ready}
      run={run}
    >
      <TextInput
        label="Directory"
        description="The VM continues on standalone qcow2 files there, without Varve."
        required
        data-autofocus
        {...toInput}
      />
      {plan}
    </ActionDialog>
  );
}

export function MoveDialog({ subject }: { subject: Subject }) {
  const [, navigate] = useLocation();
  const { vm } = subject;
  const path = diskPath(subject.disk);
  const [to, poolField] = usePoolChoice(path.pool);
  const [withClones, clonesInput] = useFlag();
  function move(dryRun: boolean) {
    const body = { to, withClones, dryRun };
    return vm
      ? result(api.POST("/vms/{vm}/move", { params: { path: { vm: vm.name } }, body }))
      : result(api.POST("/pools/{pool}/disks/{disk}/move", { params: { path }, body }));
  }
  const [ready, plan] = usePlan({ to, withClones }, () => move(true), showPlan);
  async function run() {
    const report = await move(false);
    if (!vm) navigate(diskUrl(`${to}/${path.disk}`));
    return {
      text: `Moved ${count(report.disks.length, "disk")} to ${to}.`,
      warnings: remarks(report),
    };
  }
  return (
    <ActionDialog
      title={`Move ${subjectName(subject)} to another pool`}
      submitLabel="Move"
      command={command(
        vm ? "vm move" : "disk move",
        subjectName(subject),
        ["--pool", to || "POOL"],
        withClones && "--with-clones",
      )}
      ready={ready}
      run={run}
    >
      {poolField}
      <Checkbox label="Also move the disks that share layers with it" {...clonesInput} />
      {plan}
    </ActionDialog>
  );
}
