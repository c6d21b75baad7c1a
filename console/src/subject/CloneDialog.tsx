// SPDX-License-Identifier: Apache-2.0

import { Checkbox, Radio, Stack, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { diskPath, snapshotPath } from "../api/address";
import { result } from "../api/client";
import { longApi } from "../api/operations";
import { poolsQuery } from "../api/queries";
import { command, option } from "../format/command";
import { message } from "../format/message";
import { count } from "../format/units";
import { poolOptions } from "../settings/poolOptions";
import { ActionDialog } from "../ui/ActionDialog";
import { useChoice } from "../ui/choice";
import { useFlag, useText } from "../ui/state";
import { Note } from "../ui/states";
import { useCloneIdentity } from "./cloneIdentity";
import { forbidden, type Subject, subjectName, usePool, vmSnapshot } from "./subject";

const SNAPSHOT = "/pools/{pool}/disks/{disk}/snapshots/{snapshot}";

export function CloneDialog({
  subject,
  snapshot,
  target,
  compute,
}: {
  subject: Subject;
  snapshot: string;
  /** The snapshot as NAME#ID. */
  target: string;
  compute: boolean;
}) {
  const { vm, disk } = subject;
  const pool = usePool(subject);
  const noFast =
    forbidden(pool?.verbs["fast-clone"]) ??
    (compute ? "A compute snapshot cannot back a clone." : undefined);
  const [name, nameInput] = useText(`${vm?.name ?? diskPath(disk).disk}-clone`);
  const [number, numberInput] = useText("1");
  const all = useQuery(poolsQuery).data ?? [];
  // No default runs a VM from a backup drive.
  const backup = vm?.mirrored
    ? all.find((each) => each.backup && each.name === pool?.name)
    : undefined;
  const [picked, setKind] = useState<string>();
  const wanted = picked ?? (backup ? "full" : "fast");
  const kind = noFast ? "full" : wanted;
  const full = kind === "full";
  const instant = kind === "instant";
  const [chosenPool, poolField] = useChoice({
    label: "Pool",
    name: "targetPool",
    options: backup
      ? poolOptions(all)
      : [{ value: "", label: "Same as the original" }, ...all.map((each) => each.name)],
  });
  const targetPool = (vm && (full ? chosenPool : picked && backup?.name)) || undefined;
  const [continueSeries, continueInput] = useFlag();
  const resumable =
    kind === "fast" &&
    vm?.address.startsWith("libvirt:") &&
    vmSnapshot(subject, snapshot)?.memoryBytes;
  const identity = useCloneIdentity(Boolean(resumable));
  const [expires, expiresInput] = useText("");
  const [network, networkInput] = useText("");
  const [waits, waitsInput] = useFlag();
  const waitFor = waits && identity.starts ? "5min" : undefined;
  const life = { expires: expires || undefined, network: network || undefined, waitFor };
  const countable = Boolean(vm) || !full;
  const many = countable && Number(number) > 1 ? Number(number) : undefined;

  async function send(): Promise<{
    created?: string | undefined;
    addresses?: string[];
    warnings?: string[] | undefined;
  }> {
    const params = { path: snapshotPath(disk, target) };
    if (vm) {
      const { clones, warnings } = await result(
        longApi.POST("/vms/{vm}/snapshots/{snapshot}/clones", {
          params: { path: { vm: vm.name, snapshot: target } },
          body: {
            name,
            full,
            instant,
            targetPool,
            count: many,
            continueSeries,
            ...identity.body,
            ...life,
          },
        }),
      );
      return {
        created: clones[0]?.name,
        addresses: clones.flatMap(({ name, guestAddresses }) =>
          guestAddresses?.length ? [` ${name} has ${guestAddresses[0]}.`] : [],
        ),
        warnings: [...(warnings ?? []), ...clones.flatMap((clone) => clone.warnings)],
      };
    }
    return full
      ? result(longApi.POST(`${SNAPSHOT}/copies`, { params, body: { to: name } }))
      : result(longApi.POST(`${SNAPSHOT}/clones`, { params, body: { name, count: many } }));
  }

  async function run() {
    const { created = name, addresses = [], warnings } = await send();
    return {
      text:
        (many ? `Created ${count(many, "clone")}.` : `Created the clone ${created}.`) +
        addresses.join(""),
      warnings,
    };
  }

  const source = `${subjectName(subject)}@${snapshot}`;
  const submitLabel = vm ? "vm clone" : full ? "clone full" : "clone fast";
  const line = command(
    submitLabel,
    source,
    name || "NAME",
    vm && full && "--full",
    instant && "--instant",
    option("--pool", targetPool),
    option("--count", many?.toString()),
    continueSeries && "--continue",
    option("--expires", life.expires),
    option("--network", life.network),
    identity.words,
    waitFor && "--wait",
  );
  return (
    <ActionDialog
      title={`Clone ${source}`}
      submitLabel="Clone"
      command={line}
      ready={!backup || Boolean(targetPool)}
      run={run}
    >
      <TextInput
        label="Name"
        required
        data-autofocus
        onFocus={(event) => event.target.select()}
        name="name"
        {...nameInput}
      />
      <Radio.Group label="Kind" value={kind} onChange={setKind}>
        <Stack gap="xs" mt={6}>
          <Radio
            value="fast"
            label="Fast clone"
            disabled={Boolean(noFast)}
            description={
              noFast ? message(noFast) : "Shares the snapshot's data, and copies nothing."
            }
          />
          <Radio value="full" label="Full clone" description="An independent copy." />
          {vm && (
            <Radio
              value="instant"
              label="Instant clone"
              disabled={Boolean(noFast)}
              description="Can start at once, and becomes independent in the background."
            />
          )}
        </Stack>
      </Radio.Group>
      {vm && full && (all.length > 1 || backup) && poolField}
      {backup && targetPool === backup.name && (
        <Note tone="warn" title="The clone will run from the backup drive">
          The pool {backup.name} is used for backups. A full clone can be in another pool.
        </Note>
      )}
      {countable && (
        <TextInput
          label="Number of clones"
          type="number"
          min={1}
          max={10000}
          required
          withAsterisk={false}
          name="count"
          {...numberInput}
        />
      )}
      {vm && (
        <Checkbox
          label="Continue the series"
          name="continueSeries"
          description="Takes the next numbers after the existing clones."
          {...continueInput}
        />
      )}
      {vm && (
        <>
          <TextInput
            label="Expires"
            description="Such as 2h or 7d. Upkeep then stops and deletes the clones."
            placeholder="Never"
            name="expires"
            {...expiresInput}
          />
          <TextInput
            label="Connect to"
            description="A libvirt network, or “none”."
            placeholder="The same as the original"
            name="network"
            {...networkInput}
          />
          {identity.inputs}
          {identity.starts && (
            <Checkbox label="Wait for its address" name="waitFor" {...waitsInput} />
          )}
        </>
      )}
    </ActionDialog>
  );
}
