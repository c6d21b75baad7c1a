// SPDX-License-Identifier: Apache-2.0

import { Checkbox, TextInput } from "@mantine/core";
import { Fragment } from "react";
import { useLocation } from "wouter";
import { diskPath, diskUrl, vmUrl } from "../api/address";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { command } from "../format/command";
import { count, size } from "../format/units";
import { useDomainChoice } from "../protection/choices";
import { usePoolChoice } from "../settings/PoolChoice";
import { type Subject, subjectName } from "../subject/subject";
import { ActionDialog } from "../ui/ActionDialog";
import { usePlan } from "../ui/plan";
import { useFlag, useText } from "../ui/state";
import { Note, Warnings } from "../ui/states";

type Report = Schemas["RelocationReport"] & { warnings?: string[] };

function remarks({ excluded, notes, warnings = [] }: Report): string[] {
  return [...excluded.map((each) => `Left as it is: ${each.source}`), ...notes, ...warnings];
}

export function showPlan(report: Report) {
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
  const [domain, domainField] = useDomainChoice("domain");
  const [pool, poolField] = usePoolChoice();
  const [copy, copyInput] = useFlag();
  const body = { domain, pool, copy };
  const adopt = (dryRun: boolean) =>
    result((dryRun ? api : longApi).POST("/vm-adoptions", { body: { ...body, dryRun } }));
  const plan = usePlan(body, () => adopt(true), showPlan);
  async function run() {
    const report = await adopt(false);
    return {
      text: `Adopted the VM ${report.vm}.`,
      warnings: remarks(report),
      page: vmUrl(report.vm ?? domain),
    };
  }
  return (
    <ActionDialog
      title="Adopt a libvirt VM"
      submitLabel="Adopt"
      command={command("vm adopt", domain || "DOMAIN", "--pool", pool, copy && "--copy")}
      ready={domain !== "" && pool !== ""}
      plan={plan}
      run={run}
    >
      {domainField}
      {poolField}
      <Checkbox label="Copy the files, and leave the originals" name="copy" {...copyInput} />
    </ActionDialog>
  );
}

export function ReleaseVmDialog({ vm }: { vm: string }) {
  const [, navigate] = useLocation();
  const [to, toInput] = useText("/var/lib/libvirt/images");
  const [all, allInput] = useFlag();
  const [deleteSnapshots, deleteInput] = useFlag();
  async function release(dryRun: boolean) {
    const client = dryRun ? api : longApi;
    const body = { to, deleteSnapshots, dryRun };
    if (!all) {
      const report = await result(
        client.POST("/vms/{vm}/release", { params: { path: { vm } }, body }),
      );
      return { vms: [report], failures: [], warnings: [] };
    }
    const { vms, failed, warnings = [] } = await result(client.POST("/vm-releases", { body }));
    return { vms, failures: failed.map((each) => `${each.vm}: ${each.problem.detail}`), warnings };
  }
  const plan = usePlan(
    { to, all, deleteSnapshots },
    () => release(true),
    ({ vms, failures }) => (
      <>
        {vms.map((report) => (
          <Fragment key={report.vm}>{showPlan(report)}</Fragment>
        ))}
        <Warnings of={failures} />
      </>
    ),
  );
  async function run() {
    const { vms, failures, warnings } = await release(false);
    navigate("/");
    return {
      text: `Released ${all ? count(vms.length, "VM") : vm} onto files in ${to}.`,
      failed: failures.length > 0,
      warnings: [...failures, ...vms.flatMap(remarks), ...warnings],
    };
  }
  return (
    <ActionDialog
      title={`Release ${all ? "all VMs" : vm}`}
      submitLabel="Release"
      destructive={deleteSnapshots}
      command={command(
        "vm release",
        all ? "--all" : vm,
        "--to",
        to || "DIRECTORY",
        deleteSnapshots && "--delete-snapshots",
      )}
      plan={plan}
      run={run}
    >
      <TextInput
        label="Directory"
        description="The VM continues on standalone qcow2 files there."
        required
        data-autofocus
        name="to"
        {...toInput}
      />
      <Checkbox
        label="Delete the snapshots"
        description="This cannot be undone. A VM that is off and has no clones then needs no space for a copy."
        name="deleteSnapshots"
        {...deleteInput}
      />
      <Checkbox label="Release all VMs" name="all" {...allInput} />
    </ActionDialog>
  );
}

export function MoveDialog({ subject }: { subject: Subject }) {
  const [, navigate] = useLocation();
  const { vm } = subject;
  const path = diskPath(subject.disk);
  const [to, poolField] = usePoolChoice({ except: path.pool, name: "to" });
  const [withClones, clonesInput] = useFlag();
  function move(dryRun: boolean) {
    const body = { to, withClones, dryRun };
    const client = dryRun ? api : longApi;
    return vm
      ? result(client.POST("/vms/{vm}/move", { params: { path: { vm: vm.name } }, body }))
      : result(client.POST("/pools/{pool}/disks/{disk}/move", { params: { path }, body }));
  }
  const plan = usePlan({ to, withClones }, () => move(true), showPlan);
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
      ready={to !== ""}
      plan={plan}
      run={run}
    >
      {poolField}
      <Checkbox
        label="Also move the disks that share layers with it"
        name="withClones"
        {...clonesInput}
      />
    </ActionDialog>
  );
}
