// SPDX-License-Identifier: Apache-2.0

import { Checkbox, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { vmUrl } from "../api/address";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { vmsQuery } from "../api/queries";
import { command, option } from "../format/command";
import { diskName, repositoryOf } from "../format/place";
import { count, size, stateTime } from "../format/units";
import { usePoolChoice } from "../settings/PoolChoice";
import { isRunning } from "../subject/subject";
import { ActionDialog } from "../ui/ActionDialog";
import { useChoice } from "../ui/choice";
import { Details } from "../ui/Details";
import { usePlan } from "../ui/plan";
import { useFlag, useText } from "../ui/state";
import { ErrorNote, Note, Warnings } from "../ui/states";
import { useExcludedDisks, useLibvirtChoice, useNetworkMapping } from "./choices";
import { backupsQuery } from "./queries";
import { type Preset, useReplicaChoice } from "./ReplicaChoice";
import { useTrust, WithheldQuestion } from "./Withheld";

type Restored = Schemas["RestoredVm"] & { warnings?: string[] };

export const REPLACE_EFFECT =
  "It keeps its identity and protection, and its present disks are kept as a snapshot if they can be read.";

export const RESTART_EFFECT =
  "The guest is powered off, loses what is only in its memory, and starts afterwards.";

export const ORIGINAL_EFFECT =
  "Its own images are saved and then overwritten, and lost ones are created. Its definition and firmware state are restored too.";

export function OriginalImages({ images }: { images: Schemas["OriginalImage"][] }) {
  if (images.length === 0) return null;
  return (
    <Note tone="warn" title="Check these paths">
      {images.map(({ device, action, path, format }) => (
        <div key={device}>
          {device}: {action} {path} ({format})
        </div>
      ))}
    </Note>
  );
}

export function restoreRemarks({ disks, changes, warnings = [] }: Restored): string[] {
  return [
    ...disks.flatMap(({ disk, damaged }) =>
      damaged.map(({ offset, length }) => `${disk}: ${length} bytes at ${offset} read as zeros`),
    ),
    ...changes.map(({ kind, item, detail }) => `${item}: ${kind} (${detail})`),
    ...warnings,
  ];
}

/** For a plan, which shows the withheld items in full. */
export const planRemarks = (vm: Restored) =>
  restoreRemarks({ ...vm, changes: vm.changes.filter(({ withheld }) => !withheld) });

export function showPlan(vm: Restored) {
  return (
    <>
      <Note tone="info" title={`${vm.name} continues from ${vm.snapshot}, ${stateTime(vm.taken)}`}>
        {vm.disks.map(({ disk, sizeBytes }) => `${diskName(disk)} (${size(sizeBytes)})`).join(", ")}
        , with {count(vm.snapshots.length, "snapshot")}.
      </Note>
      <OriginalImages images={vm.images} />
      <WithheldQuestion vm={vm.name} changes={vm.changes} />
      <Warnings of={planRemarks(vm)} />
    </>
  );
}

/** The `source` and `snapshot` of the request. Among namesakes, a repository needs a backup's ID. */
function useAddress(replica: Schemas["RestorableVm"] | undefined, snapshot: string) {
  const repository = (replica?.source.includes("#") && repositoryOf(replica.location)) || "";
  const { data, error, isLoading } = useQuery({
    ...backupsQuery(repository),
    enabled: repository !== "",
  });
  const [backup, another] = (data?.backups ?? []).filter(
    (each) => each.sourceId === replica?.id && each.snapshot === snapshot,
  );
  return backup && !another
    ? { source: `repo::${repository}/${backup.name}`, snapshot: backup.id.slice(0, 8), error }
    : { source: isLoading ? "" : (replica?.source ?? ""), snapshot, error };
}

export function RestoreDialog({ state, ...preset }: Preset & { state?: Schemas["TimelineState"] }) {
  const [replica, replicaFields] = useReplicaChoice(preset);
  // After a rename, the destination has the state under another name, and its name may be reused.
  const candidates = (replica?.snapshots ?? []).filter(
    ({ taken }) => state && Date.parse(taken) === Date.parse(state.taken),
  );
  const stored = candidates.length === 1 ? candidates[0] : undefined;
  const [chosen, snapshotField] = useChoice({
    label: "Snapshot",
    name: "snapshot",
    initial: stored?.name,
    options: [
      { value: "", label: state ? "Choose a snapshot" : "The VM's latest state" },
      ...(replica?.snapshots ?? []).toReversed().map(({ name, taken }) => ({
        value: name,
        label: `${name} (${stateTime(taken)})`,
      })),
    ],
  });
  const { source, snapshot, error } = useAddress(replica, chosen);
  const [pool, poolField] = usePoolChoice({ avoid: replica?.location });
  const [libvirt, libvirtField] = useLibvirtChoice();
  const [live, liveInput] = useFlag();
  const [failback, failbackInput] = useFlag();
  const [wantsDisksOnly, disksOnlyInput] = useFlag();
  const vms = useQuery(vmsQuery).data;
  const exists = vms?.some((vm) => vm.name === replica?.vm);
  const registered = vms?.find((vm) => vm.name === replica?.vm);
  // A VM whose domain is gone can also continue on its mirrors.
  const offersOriginal =
    exists === false || Boolean(registered?.mirrored && !registered.direct && !registered.program);
  const [wantsOriginal, originalInput] = useFlag();
  const toOriginal = wantsOriginal && offersOriginal;
  const [wantsReplace, replaceInput] = useFlag();
  const replace = exists === true && (wantsReplace || toOriginal);
  const restart = replace && isRunning({ vm: registered });
  const writesImages = toOriginal || (replace && Boolean(registered?.mirrored) && !offersOriginal);
  const copy = !replace && !toOriginal;
  const disksOnly = wantsDisksOnly && !toOriginal;
  const [name, nameInput] = useText(exists && !failback ? `${replica?.vm}-restored` : "");
  const [trustDefinition, trustField] = useTrust();
  const [allowDamage, damageInput] = useFlag();
  const [exclude, excludeOptions, excludeField] = useExcludedDisks();
  const [network, networkOptions, networkField] = useNetworkMapping(replace || !disksOnly);
  const body = {
    source,
    snapshot: snapshot || undefined,
    ...(replace
      ? { replace: !toOriginal, restart }
      : {
          as: (copy && name) || undefined,
          pool,
          libvirt: (!disksOnly && libvirt) || undefined,
          failback: copy && failback,
          disksOnly,
        }),
    toOriginal,
    live: live && !writesImages,
    trustDefinition,
    allowDamage,
    exclude,
    network,
  };
  const restore = (dryRun: boolean) =>
    result((dryRun ? api : longApi).POST("/restores", { body: { ...body, dryRun } }));
  const plan = usePlan(body, () => restore(true), showPlan);
  async function run() {
    const vm = await restore(false);
    return {
      text: `Restored ${vm.name} from ${vm.snapshot}.`,
      warnings: restoreRemarks(vm),
      page: disksOnly && !replace ? "/" : vmUrl(vm.name),
    };
  }
  return (
    <ActionDialog
      title="Restore a VM from a replica or backup"
      submitLabel="Restore"
      destructive={replace || toOriginal}
      command={command(
        "vm restore",
        `${source || "SOURCE"}${snapshot && `@${snapshot}`}`,
        ...(replace
          ? [!toOriginal && "--replace"]
          : [
              ["--pool", pool],
              option("--as", copy && name),
              option("--libvirt", !disksOnly && libvirt),
            ]),
        toOriginal && "--to-original",
        restart && "--restart",
        live && !writesImages && "--live",
        copy && failback && "--failback",
        !replace && disksOnly && "--disks-only",
        trustDefinition && "--trust-definition",
        allowDamage && "--allow-damage",
        excludeOptions,
        networkOptions,
      )}
      ready={
        source !== "" &&
        (!state || snapshot !== "") &&
        (replace || (pool !== "" && (disksOnly || libvirt !== undefined)))
      }
      plan={plan}
      run={run}
    >
      {replicaFields}
      {snapshotField}
      {error && <ErrorNote error={error} />}
      {offersOriginal && (
        <Checkbox
          label="Write to its original images"
          description={`For disks that were left in place. ${ORIGINAL_EFFECT}`}
          name="toOriginal"
          {...originalInput}
        />
      )}
      {exists && !toOriginal && (
        <Checkbox
          label="Replace the registered VM"
          description={registered?.mirrored && !offersOriginal ? ORIGINAL_EFFECT : REPLACE_EFFECT}
          name="replace"
          {...replaceInput}
        />
      )}
      {!replace && (
        <div className="pair">
          {copy && <TextInput label="New name" name="as" placeholder="its own" {...nameInput} />}
          {poolField}
        </div>
      )}
      {restart && <Note tone="warn">{RESTART_EFFECT}</Note>}
      {!writesImages && (
        <Checkbox label="Start it at once, and copy while it runs" name="live" {...liveInput} />
      )}
      {(replace || !disksOnly) && trustField}
      <Details label="More settings">
        {!replace && !disksOnly && libvirtField}
        {excludeField}
        {networkField}
        {copy && (
          <>
            <Checkbox
              label="Only the disks"
              description="Defines no VM."
              name="disksOnly"
              {...disksOnlyInput}
            />
            <Checkbox
              label="Fail back"
              description="Updates the disks that the VM had here, and keeps their state as a snapshot."
              name="failback"
              {...failbackInput}
            />
          </>
        )}
        <Checkbox label="Replace damaged blocks with zeros" name="allowDamage" {...damageInput} />
      </Details>
    </ActionDialog>
  );
}
