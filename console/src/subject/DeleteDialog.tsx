// SPDX-License-Identifier: Apache-2.0

import { Checkbox } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useLocation } from "wouter";
import { diskPath } from "../api/address";
import { api, result, resultWith, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { command, option } from "../format/command";
import { count, size, span } from "../format/units";
import { ActionDialog } from "../ui/ActionDialog";
import { useFlag } from "../ui/state";
import { Loaded, Note } from "../ui/states";
import { DeletePreview, previewQuery } from "./DeletePreview";
import { disksOf, hasBackupsOnly, isRunning, usePool } from "./subject";
import { address, type Part, recoverVm, reference, undeleteDisk, undeleteSnapshots } from "./undo";

const DISK = "/pools/{pool}/disks/{disk}";
const VM_DISKS = "/vms/{vm}/disks";
const DAY_SECONDS = 86_400;

/** The grace period of a delete, and the field that chooses it. Undo is on by default. */
export function useGrace(disk: string, possible: boolean) {
  const pool = usePool({ disk });
  const [undoable, input] = useFlag(true);
  if (!possible || pool?.kind === "external") {
    return [
      "none",
      <Note key="grace" tone="bad">
        This cannot be undone.
      </Note>,
    ] as const;
  }
  const own = pool?.undeleteSeconds ?? 0;
  const field = (
    <Checkbox
      key="grace"
      label={`Allow undo for ${span((own || DAY_SECONDS) * 1000)}`}
      description={
        undoable
          ? "The space is freed after that."
          : "The space is freed now. This cannot be undone."
      }
      name="grace"
      data-autofocus
      {...input}
    />
  );
  return [undoable ? (own ? undefined : "24h") : "none", field] as const;
}

function outcome(deletions: Schemas["Deletion"][], freedBytes: number): string {
  if (deletions.some((each) => each.until))
    return "The space is freed when the time for undo ends.";
  const queued = deletions.some((each) => each.how === "queued");
  const unknown = deletions.some((each) => each.heldBytes === null);
  const freed = `${unknown ? "at most " : ""}${size(Math.max(0, freedBytes))}`;
  return `Freed ${freed}${queued ? " so far; merges free the rest" : ""}.`;
}

function heldWarning(heldBytes: number | null | undefined): string[] {
  return heldBytes
    ? [`${size(heldBytes)} is still held open. Release it under Settings, Pools.`]
    : [];
}

type Props = { parts: Part[]; hasCompute: boolean; onDeleted: () => void };

export function DeleteSnapshotsDialog({ parts, hasCompute, onDeleted }: Props) {
  const snapshots = parts.map(reference);
  const names = [...new Set(parts.map((part) => part.name))];
  const what = names.length === 1 ? `${names[0]}` : count(names.length, "snapshot");
  const query = useQuery(previewQuery(snapshots));
  const [grace, graceField] = useGrace(parts[0]?.disk ?? "", !hasCompute);

  async function run() {
    const report = await result(
      longApi.POST("/snapshot-deletions", { body: { snapshots, grace } }),
    );
    onDeleted();
    const memoryBytes = report.failure ? 0 : (query.data?.memoryBytes ?? 0);
    const recoverable = !report.failure && report.deletions.every((each) => each.until);
    return {
      text: `Deleted ${report.failure ? `only ${report.deletions.map((each) => each.deleted).join(", ")}` : what}. ${outcome(report.deletions, report.freedBytes + memoryBytes)}`,
      failed: Boolean(report.failure),
      warnings: [
        ...(report.failure ? [report.failure.detail] : []),
        ...report.jobs.flatMap((job) =>
          job.state === "done"
            ? []
            : `The merge of ${job.subject} is ${job.state}. ${job.reason ?? ""}`,
        ),
        ...heldWarning(report.heldBytes),
        ...(report.warnings ?? []),
      ],
      undo: recoverable ? () => undeleteSnapshots(parts) : undefined,
    };
  }

  return (
    <ActionDialog
      title={`Delete ${what}`}
      submitLabel="Delete"
      destructive
      command={command("snapshot delete", parts.map(address), option("--grace", grace))}
      ready={query.isSuccess}
      run={run}
    >
      <Loaded query={query}>
        {({ previews, memoryBytes }) => (
          <DeletePreview previews={previews} memoryBytes={memoryBytes} detailed />
        )}
      </Loaded>
      {graceField}
    </ActionDialog>
  );
}

export function DeleteDiskDialog({ disk }: { disk: string }) {
  const [, navigate] = useLocation();
  const [grace, graceField] = useGrace(disk, true);
  const path = diskPath(disk);
  const query = useQuery({
    queryKey: ["delete-disk-preview", disk],
    gcTime: 0,
    queryFn: () =>
      resultWith(
        "steps",
        api.DELETE(DISK, { params: { path, query: { withSnapshots: true, dryRun: true } } }),
      ),
  });

  async function run() {
    const done = await resultWith(
      "how",
      longApi.DELETE(DISK, { params: { path, query: { withSnapshots: true, grace } } }),
    );
    navigate("/");
    return {
      text: `Deleted ${disk}. ${outcome([done], done.freedBytes)}`,
      warnings: [...heldWarning(done.heldBytes), ...(done.warnings ?? [])],
      undo: done.until ? () => undeleteDisk(disk) : undefined,
    };
  }

  return (
    <ActionDialog
      title={`Delete ${disk} and all its snapshots`}
      submitLabel="Delete"
      destructive
      command={command("disk delete", disk, "--with-snapshots", option("--grace", grace))}
      ready={query.isSuccess}
      run={run}
    >
      <Loaded query={query}>
        {(preview) => (
          <>
            {preview.vms.map((vm) => (
              <Note key={vm} tone="bad">
                The VM {vm} loses this disk.
              </Note>
            ))}
            <DeletePreview previews={[preview]} detailed />
          </>
        )}
      </Loaded>
      {graceField}
    </ActionDialog>
  );
}

export function DeleteVmDialog({ vm }: { vm: Schemas["Vm"] }) {
  const [, navigate] = useLocation();
  const [chosen, graceField] = useGrace(disksOf(vm)[0] ?? "", true);
  const path = { vm: vm.name };
  const unregisters = hasBackupsOnly(vm);
  const force = (Boolean(vm.origin) && isRunning({ vm })) || undefined;
  const what = vm.mirrored ? `the mirrors of ${vm.name}` : vm.name;
  const query = useQuery({
    queryKey: ["delete-vm-preview", vm.name],
    gcTime: 0,
    queryFn: () =>
      resultWith(
        "previews",
        api.DELETE(VM_DISKS, { params: { path, query: { dryRun: true, force } } }),
      ),
  });
  // Unlike an explicit grace period, the default one ends early if space is short.
  const grace = chosen !== "none" && query.data?.recoverableSeconds ? undefined : chosen;

  async function run() {
    const done = await resultWith(
      "deletions",
      longApi.DELETE(VM_DISKS, { params: { path, query: { grace, force } } }),
    );
    if (done.failure)
      return {
        text: `Deleted only a part of ${what}.`,
        failed: true,
        warnings: [done.failure.detail],
      };
    navigate("/");
    return {
      text: unregisters
        ? `Unregistered ${vm.name}.`
        : `Deleted ${what}. ${outcome(done.deletions, done.freedBytes + (query.data?.memoryBytes ?? 0))}`,
      warnings: [
        ...(done.undefineCommand ? [`To delete its definition too: ${done.undefineCommand}`] : []),
        ...heldWarning(done.heldBytes),
        ...(done.warnings ?? []),
      ],
      undo: done.recoverableUntil ? () => recoverVm(vm.name) : undefined,
    };
  }

  return (
    <ActionDialog
      title={
        unregisters
          ? `Unregister ${vm.name}`
          : `Delete ${what} with ${vm.mirrored ? "their" : "its disks and"} snapshots`
      }
      submitLabel="Delete"
      destructive
      command={command("vm delete", vm.name, option("--grace", grace), force && "--force")}
      ready={query.isSuccess}
      run={run}
    >
      <Loaded query={query}>
        {({ previews, memoryBytes, excluded, ended, undefines }) => (
          <>
            {force && <Note tone="warn">It is running, and is powered off first.</Note>}
            {vm.mirrored && <Note tone="info">The VM and its own disks are not changed.</Note>}
            <Note tone="bad">
              {unregisters
                ? `Unregisters ${vm.name}`
                : `Deletes ${previews.map(({ disk }) => disk).join(", ")}`}
              {undefines && ", and its libvirt domain"}. Replicas and backups stay
              {excluded.map(({ source }) => `, and so does ${source}`)}.
              {ended.length > 0 && ` Ends ${ended.join(", ")}.`}
            </Note>
            {!unregisters && (
              <DeletePreview previews={previews} memoryBytes={memoryBytes} detailed />
            )}
          </>
        )}
      </Loaded>
      {graceField}
    </ActionDialog>
  );
}
