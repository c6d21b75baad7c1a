// SPDX-License-Identifier: Apache-2.0
import { Stack, TextInput } from "@mantine/core";
import { api, result } from "../api/client";
import { longApi } from "../api/operations";
import { command, option } from "../format/command";
import { ProtectionPlan, protectionNotice } from "../protection/report";
import { ActionDialog } from "../ui/ActionDialog";
import { ActionItem, ActionMenu } from "../ui/ActionMenu";
import { usePlan } from "../ui/plan";
import { useText } from "../ui/state";
import { Note, Warnings } from "../ui/states";
import { useGrace } from "./DeleteDialog";
import { DeletePreview } from "./DeletePreview";
import { useQuiescing } from "./quiescing";
import { useNameFromTime } from "./TakeDialog";

/** `targets` has the VMs as NAME#ID. */
type Group = { vms: string[]; targets: string[] };
/** `target` is the snapshot as NAME#ID. */
type GroupSnapshot = { vms: string[]; snapshot: string; target: string; disk: string };

const SNAPSHOT = "/vm-group/snapshots/{snapshot}";

export function SnapshotGroupDialog({ vms, targets }: Group) {
  const [name, nameInput] = useText(useNameFromTime("manual"));
  const [quiesce, quiesceFlag, quiesceInput] = useQuiescing();
  async function run() {
    const { warnings } = await result(
      longApi.POST("/vm-group/snapshots", { body: { vms: targets, name, quiesce } }),
    );
    return { text: `Took the snapshot ${name} of ${vms.join(", ")}.`, warnings };
  }
  return (
    <ActionDialog
      title="Take a group snapshot"
      submitLabel="Take snapshot"
      command={command("vm snapshot", `${vms}@${name}`, quiesceFlag)}
      run={run}
    >
      <div>
        The snapshot is atomic across {vms.join(", ")}. Their disks must be in pools, and their
        guests are paused briefly.
      </div>
      <TextInput label="Name" name="name" required data-autofocus {...nameInput} />
      {quiesceInput}
    </ActionDialog>
  );
}

export function ProtectGroupDialog({ vms, targets }: Group) {
  const [keep, keepInput] = useText();
  const body = { vms: targets, keep: keep || undefined };
  const protect = (dryRun: boolean) =>
    result((dryRun ? api : longApi).POST("/vm-group/protection", { body: { ...body, dryRun } }));
  const plan = usePlan(
    body,
    () => protect(true),
    (report) => (
      <Stack gap="xs">
        <Warnings of={report.warnings} />
        {report.vms.map((each) => (
          <div key={each.vm}>
            <h3>{each.vm}</h3>
            <ProtectionPlan report={each} />
          </div>
        ))}
      </Stack>
    ),
  );
  async function run() {
    const { ok, vms: reports, warnings = [] } = await protect(false);
    return {
      text: ok ? "The group is protected." : "The protection of the group is incomplete.",
      failed: !ok,
      warnings: [
        ...reports.flatMap((each) => protectionNotice(each, "").warnings ?? []),
        ...warnings,
      ],
    };
  }
  return (
    <ActionDialog
      title="Protect as a group"
      submitLabel="Protect"
      command={command("vm protect", `${vms}`, option("--keep", keep))}
      plan={plan}
      run={run}
    >
      <div>
        The scheduled snapshots become atomic across {vms.join(", ")}. Their disks must be in pools,
        not left in place.
      </div>
      <TextInput
        label="Retention"
        name="keep"
        description="7d,4w keeps 7 daily and 4 weekly snapshots."
        placeholder="Unchanged"
        data-autofocus
        {...keepInput}
      />
    </ActionDialog>
  );
}

function RevertGroupDialog({ vms, snapshot, target }: GroupSnapshot) {
  const params = { path: { snapshot: target } };
  const body = { vms, restart: true };
  const revert = (dryRun: boolean) =>
    result(
      (dryRun ? api : longApi).POST(`${SNAPSHOT}/revert`, { params, body: { ...body, dryRun } }),
    );
  const plan = usePlan(
    body,
    () => revert(true),
    (preview) => (
      <Stack gap="xs">
        <Warnings of={preview.warnings} />
        {preview.vms.map(
          (each) =>
            "refusal" in each && (
              <Note
                key={each.vm}
                tone={each.refusal || each.undoProblem ? "bad" : "info"}
                title={each.vm}
              >
                {each.refusal?.detail ??
                  [
                    `Reverts ${each.disks.join(", ")}.`,
                    each.effect !== "none" && "Its guest is reset.",
                    each.problem,
                    each.undoProblem && `Its current state is lost: ${each.undoProblem}.`,
                  ]
                    .filter(Boolean)
                    .join(" ")}
              </Note>
            ),
        )}
      </Stack>
    ),
  );
  async function run() {
    const { warnings } = await revert(false);
    return { text: `Reverted ${vms.join(", ")} to ${snapshot}.`, warnings };
  }
  return (
    <ActionDialog
      title={`Revert the group to ${snapshot}`}
      submitLabel="Revert"
      destructive
      command={command("vm revert", `${vms}@${snapshot}`, "--restart")}
      plan={plan}
      run={run}
    >
      <div>
        Reverts {vms.join(", ")}, and resets those that are running. Their current state is kept for
        24 hours, as a snapshot whose name starts with before-revert.
      </div>
    </ActionDialog>
  );
}

function CloneGroupDialog({ vms, snapshot, target }: GroupSnapshot) {
  const [prefix, prefixInput] = useText("test");
  const clones = vms.map((vm) => `${prefix}-${vm}`).join(", ");
  async function run() {
    const { warnings } = await result(
      longApi.POST("/vm-group/clones", { body: { vms, snapshot: target, names: [prefix] } }),
    );
    return { text: `Created ${clones}.`, warnings, page: "/" };
  }
  return (
    <ActionDialog
      title={`Clone the group from ${snapshot}`}
      submitLabel="Clone"
      command={command("vm clone", `${vms}@${snapshot}`, prefix)}
      run={run}
    >
      <TextInput
        label="Prefix"
        name="names"
        description={`Creates the fast clones ${clones}.`}
        required
        data-autofocus
        {...prefixInput}
      />
    </ActionDialog>
  );
}

function DeleteGroupDialog({ vms, snapshot, target, disk }: GroupSnapshot) {
  const [grace, graceField] = useGrace(disk, true);
  const remove = (dryRun: boolean) =>
    result(
      (dryRun ? api : longApi).DELETE(SNAPSHOT, {
        params: { path: { snapshot: target }, query: { vms, grace, dryRun } },
      }),
    );
  const plan = usePlan(
    { grace },
    () => remove(true),
    (preview) => (
      <DeletePreview
        previews={preview.vms.flatMap((each) => ("previews" in each ? each.previews : []))}
        detailed
      />
    ),
  );
  async function run() {
    const done = await remove(false);
    const failures = done.vms.flatMap((each) => ("failure" in each && each.failure?.detail) || []);
    const failed = failures.length > 0;
    return {
      text: `Deleted ${snapshot} from ${failed ? "only a part of " : ""}the group.`,
      failed,
      warnings: [...failures, ...(done.warnings ?? [])],
    };
  }
  return (
    <ActionDialog
      title={`Delete ${snapshot} from the group`}
      submitLabel="Delete"
      destructive
      command={command("vm delete", `${vms}@${snapshot}`, option("--grace", grace))}
      plan={plan}
      run={run}
    >
      <div>Deletes the snapshot from {vms.join(", ")}.</div>
      {graceField}
    </ActionDialog>
  );
}

/** The actions on a snapshot that several VMs got together. */
export function GroupMenu(props: GroupSnapshot) {
  return (
    <ActionMenu text="Group" label={`Group of ${props.vms.join(", ")}`}>
      <ActionItem dialog={<RevertGroupDialog {...props} />}>Revert the group</ActionItem>
      <ActionItem dialog={<CloneGroupDialog {...props} />}>Clone the group</ActionItem>
      <ActionItem destructive dialog={<DeleteGroupDialog {...props} />}>
        Delete from the group
      </ActionItem>
    </ActionMenu>
  );
}
