// SPDX-License-Identifier: Apache-2.0

import { Checkbox, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { vmUrl } from "../api/address";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { overviewQuery } from "../api/queries";
import { command, option } from "../format/command";
import { interval } from "../format/policy";
import {
  INTERVALS,
  useExcludedDisks,
  useLibvirtChoice,
  useNetworkMapping,
  usePattern,
} from "../protection/choices";
import { REPLACE_EFFECT, restoreRemarks, showPlan } from "../protection/RestoreDialog";
import { useTrust } from "../protection/Withheld";
import { usePoolChoice } from "../settings/PoolChoice";
import { ActionDialog } from "../ui/ActionDialog";
import { useChoice } from "../ui/choice";
import { Details } from "../ui/Details";
import { usePlan } from "../ui/plan";
import { useFlag, useText } from "../ui/state";
import { Note } from "../ui/states";

export type Backup = Schemas["StoredBackup"];

type Props = { repository: string; backup: Backup };

/** Selects the backup, even if another one has a snapshot of the same name. */
const shortId = (backup: Backup) => backup.id.slice(0, 8);

export function RestoreBackupDialog({ repository, backup }: Props) {
  const source = `repo::${repository}/${backup.name}`;
  const [pool, poolField] = usePoolChoice();
  const exists = useQuery(overviewQuery(true)).data?.rows.some(
    ({ name }) => name === backup.name || name === `${pool}/${backup.name}`,
  );
  const [name, nameInput] = useText(exists ? `${backup.name}-restored` : "");
  const [libvirt, libvirtField] = useLibvirtChoice();
  // The image of a disk without a VM is named after the disk, and not after a device.
  const [disksOnly, disksOnlyInput] = useFlag(backup.files.includes(`${backup.name}.raw`));
  const [wantsLive, liveInput] = useFlag();
  const [wantsTrust, trustField] = useTrust();
  const [allowDamage, damageInput] = useFlag();
  const [exclude, excludeOptions, excludeField] = useExcludedDisks();
  const [wantsReplace, replaceInput] = useFlag();
  const replaceable = exists === true && !disksOnly;
  const replace = wantsReplace && replaceable;
  const [network, networkOptions, networkField] = useNetworkMapping(!disksOnly);
  const body = {
    source,
    snapshot: backup.id,
    ...(replace ? { replace } : { as: name || undefined, pool, libvirt: libvirt || undefined }),
    disksOnly,
    live: wantsLive && !disksOnly,
    trustDefinition: wantsTrust && !disksOnly,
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
      page: disksOnly ? "/" : vmUrl(vm.name),
    };
  }
  return (
    <ActionDialog
      title={`Restore ${backup.name}@${backup.snapshot}`}
      submitLabel="Restore"
      destructive={replace}
      command={command(
        "vm restore",
        `${source}@${shortId(backup)}`,
        ...(replace
          ? ["--replace"]
          : [["--pool", pool || "POOL"], option("--as", name), option("--libvirt", libvirt)]),
        disksOnly && "--disks-only",
        body.live && "--live",
        body.trustDefinition && "--trust-definition",
        allowDamage && "--allow-damage",
        excludeOptions,
        networkOptions,
      )}
      ready={replace || (pool !== "" && libvirt !== undefined && exists !== undefined)}
      plan={plan}
      run={run}
    >
      {replaceable && (
        <Checkbox
          label="Replace the registered VM"
          description={REPLACE_EFFECT}
          name="replace"
          {...replaceInput}
        />
      )}
      {!replace && (
        <>
          <TextInput
            label="New name"
            name="as"
            placeholder="its own"
            data-autofocus
            {...nameInput}
          />
          {poolField}
        </>
      )}
      {!disksOnly && trustField}
      <Details label="More settings">
        {excludeField}
        {networkField}
        <Checkbox label="Restore only the disks" name="disksOnly" {...disksOnlyInput} />
        {!disksOnly && (
          <>
            {!replace && libvirtField}
            <Checkbox label="Start it at once, and copy while it runs" name="live" {...liveInput} />
          </>
        )}
        <Checkbox label="Replace damaged blocks with zeros" name="allowDamage" {...damageInput} />
      </Details>
    </ActionDialog>
  );
}

export function TestBackupDialog({ repository, backup }: Props) {
  const subject = `repo::${repository}/${backup.name}`;
  const [pool, poolField] = usePoolChoice();
  const [libvirt, libvirtField] = useLibvirtChoice();
  const [pattern, patternField] = usePattern("");
  const [timeout, timeoutInput] = useText();
  const [exclude, excludeOptions, excludeField] = useExcludedDisks();
  const [every, everyField] = useChoice({
    label: "Repeat",
    name: "every",
    description: "A schedule tests the newest backup.",
    options: [{ value: "", label: "Test once, now" }, ...INTERVALS],
  });
  const params = { path: { vm: backup.name } };
  const test = {
    repository,
    pool,
    libvirt: libvirt || undefined,
    pattern: pattern || undefined,
    timeout: timeout || undefined,
    exclude,
  };
  async function schedule() {
    const { warnings } = await result(
      api.POST("/vms/{vm}/verification-schedule", { params, body: { ...test, every } }),
    );
    return {
      text: `The newest backup of ${backup.name} is now tested every ${interval(every)}.`,
      warnings,
    };
  }
  async function verify() {
    const body = { ...test, snapshot: backup.id };
    const done = await result(longApi.POST("/vms/{vm}/verifications", { params, body }));
    return {
      text: `${backup.name}@${done.snapshot} ${done.passed ? "booted" : "did not boot"}.`,
      failed: !done.passed,
      warnings: [...(done.passed ? [] : [done.detail]), ...(done.warnings ?? [])],
    };
  }
  return (
    <ActionDialog
      title={`Test that ${backup.name}@${backup.snapshot} boots`}
      submitLabel={every ? "Schedule" : "Restore and boot"}
      command={command(
        "vm verify",
        every ? subject : `${subject}@${shortId(backup)}`,
        ["--pool", pool || "POOL"],
        option("--libvirt", libvirt),
        option("--pattern", pattern),
        option("--timeout", timeout),
        option("--every", every),
        excludeOptions,
      )}
      ready={pool !== "" && libvirt !== undefined}
      run={every ? schedule : verify}
    >
      <Note tone="info">
        The backup is downloaded into the pool, starts without a network, and is deleted afterwards.
      </Note>
      {poolField}
      {libvirtField}
      {patternField}
      <TextInput label="Time-out" name="timeout" placeholder="5min" {...timeoutInput} />
      {excludeField}
      {everyField}
    </ActionDialog>
  );
}

/** Places a hold, or releases the one that the backup has. */
export function HoldBackupDialog({ repository, backup }: Props) {
  const label = `${backup.name}@${backup.snapshot}`;
  const held = typeof backup.hold === "string";
  const [reason, reasonInput] = useText();
  async function run() {
    const route = "/repositories/{repository}/backups/{name}/{snapshot}/hold";
    const params = { path: { repository, name: backup.name, snapshot: backup.id } };
    const { warnings } = await result(
      held ? api.DELETE(route, { params }) : api.PUT(route, { params, body: { reason } }),
    );
    return { text: `The backup ${label} is ${held ? "no longer held" : "held"}.`, warnings };
  }
  const verb = held ? "Release" : "Hold";
  return (
    <ActionDialog
      title={`${verb} the backup ${label}`}
      submitLabel={verb}
      command={command(
        `backup ${verb.toLowerCase()}`,
        repository,
        `${backup.name}@${shortId(backup)}`,
        option("--reason", reason),
      )}
      run={run}
    >
      <div>
        {held
          ? "Its retention applies again, so the next backup may delete it."
          : "It cannot expire or be deleted until you release it."}
      </div>
      {!held && <TextInput label="Reason" name="reason" {...reasonInput} />}
    </ActionDialog>
  );
}

export function DeleteBackupDialog({ repository, backup }: Props) {
  const label = `${backup.name}@${backup.snapshot}`;
  async function run() {
    const { warnings } = await result(
      api.DELETE("/repositories/{repository}/backups/{name}/{snapshot}", {
        params: { path: { repository, name: backup.name, snapshot: backup.id } },
      }),
    );
    return { text: `Deleted the backup ${label}.`, warnings };
  }
  return (
    <ActionDialog
      title={`Delete the backup ${label}`}
      submitLabel="Delete"
      destructive
      command={command("backup delete", repository, `${backup.name}@${shortId(backup)}`)}
      run={run}
    >
      <Note tone="bad">
        This cannot be undone. Its space is freed when restic prunes the repository.
      </Note>
    </ActionDialog>
  );
}
