// SPDX-License-Identifier: Apache-2.0

import { Checkbox, Radio, Stack, TextInput } from "@mantine/core";
import { IconCamera } from "@tabler/icons-react";
import { useState } from "react";
import { diskPath } from "../api/address";
import { result } from "../api/client";
import { longApi } from "../api/operations";
import { command, option } from "../format/command";
import { message } from "../format/message";
import { expiry, typedTime } from "../format/time";
import { ActionButton } from "../ui/ActionButton";
import { ActionDialog } from "../ui/ActionDialog";
import { useFlag, useText } from "../ui/state";
import { Note } from "../ui/states";
import { useQuiescing } from "./quiescing";
import { forbidden, isRunning, type Subject, subjectName, usePool } from "./subject";

/** A snapshot name from the local time at which the dialog opened: `manual-20260131-142500`. */
export function useNameFromTime(prefix: string): string {
  const [opened] = useState(() => new Date());
  return `${prefix}-${opened.toLocaleString("sv").replace(/[-:]/g, "").replace(" ", "-")}`;
}

export function TakeButton({ subject }: { subject: Subject }) {
  return (
    <ActionButton
      size="sm"
      variant="filled"
      leftSection={<IconCamera size={16} />}
      dialog={<TakeDialog subject={subject} />}
    >
      Take snapshot
    </ActionButton>
  );
}

function TakeDialog({ subject }: { subject: Subject }) {
  const { vm, disk } = subject;
  const [name, nameInput] = useText(useNameFromTime("manual"));
  const [description, descriptionInput] = useText();
  const [expires, expiresInput] = useText();
  const [memory, memoryInput] = useFlag();
  const [chosen, setCompute] = useState(false);
  const pool = usePool(subject);
  const noStorage = forbidden(pool?.verbs["storage-snapshot"]);
  const noCompute = forbidden(pool?.verbs["compute-snapshot"]);
  const stopped = isRunning(subject) ? undefined : "The VM is not running.";
  // On virtual storage, a disk gets a compute snapshot only on request.
  const compute = chosen || (!vm && Boolean(noStorage) && pool?.kind === "virtual");
  const needsMemory =
    Boolean(noStorage && !stopped && vm?.address.startsWith("libvirt:")) && !vm?.mirrored;
  const [quiesce, quiesceFlag, quiesceInput] = useQuiescing(Boolean(stopped) || memory);
  const [leaveOut, leaveOutInput] = useFlag();
  const outside = (vm && !vm.mirrored && !vm.direct ? vm.excluded : []).flatMap((each) =>
    each.writable && each.device ? [each.device] : [],
  );
  const exclude = leaveOut ? outside : [];

  async function run() {
    const body = { name, description: description || undefined, expires: typedTime(expires) };
    const taken = vm
      ? await result(
          longApi.POST("/vms/{vm}/snapshots", {
            params: { path: { vm: vm.name } },
            body: { ...body, quiesce, memory, exclude },
          }),
        )
      : await result(
          longApi.POST("/pools/{pool}/disks/{disk}/snapshots", {
            params: { path: diskPath(disk) },
            body: { ...body, kind: compute ? "compute" : "auto" },
          }),
        );
    const first = "snapshots" in taken ? taken.snapshots[0] : taken;
    return {
      text: `Took the snapshot ${name}.${expiry(first?.expires)}`,
      warnings: taken.warnings,
    };
  }

  const line = command(
    vm ? "vm snapshot" : "snapshot create",
    `${subjectName(subject)}@${name}`,
    option("-m", description),
    option("--expires", typedTime(expires)),
    option("--kind", compute && "compute"),
    quiesceFlag,
    ...exclude.map((device) => option("--exclude", device)),
    memory && "--memory",
  );
  return (
    <ActionDialog
      title={`Take a snapshot of ${subjectName(subject)}`}
      submitLabel="Take snapshot"
      command={line}
      ready={!needsMemory || memory}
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
      <TextInput label="Description" name="description" {...descriptionInput} />
      {vm?.direct ? (
        <Note tone="info">
          It is stored as a backup, and expires with the VM's other backups. For instant snapshots
          and clones, choose Adopt.
        </Note>
      ) : (
        <TextInput
          label="Expires"
          placeholder="Never"
          description="A duration or a date: 72h, 30d, 2027-06-30."
          name="expires"
          {...expiresInput}
        />
      )}
      {vm ? (
        <>
          {quiesceInput}
          <Checkbox
            label="Save the memory too"
            description={
              vm.mirrored
                ? "Not possible for a VM whose disks are left in place."
                : (stopped ??
                  (needsMemory
                    ? "libvirt needs it for a compute snapshot. The guest pauses while it is saved."
                    : "A revert can then resume the guest from it."))
            }
            disabled={Boolean(stopped || subject.vm?.mirrored) || quiesce === true}
            name="memory"
            {...memoryInput}
          />
          {outside.length > 0 && (
            <Checkbox
              label={`Leave out ${outside.join(", ")}`}
              description="A disk in no pool must be excluded, or moved into a pool first."
              name="exclude"
              {...leaveOutInput}
            />
          )}
          {noStorage && (
            <Note title="This will be a compute snapshot, inside the image">
              {message(noStorage)}
            </Note>
          )}
        </>
      ) : (
        <Radio.Group
          label="Kind"
          value={compute || noStorage ? "compute" : "storage"}
          onChange={(kind) => setCompute(kind === "compute")}
        >
          <Stack gap="xs" mt={6}>
            <Radio
              value="storage"
              label="Storage snapshot"
              disabled={Boolean(noStorage)}
              description={
                noStorage ? message(noStorage) : "A file of its own (redirect-on-write)."
              }
            />
            <Radio
              value="compute"
              label="Compute snapshot"
              disabled={Boolean(noCompute)}
              description={noCompute ? message(noCompute) : "Inside the image (copy-on-write)."}
            />
          </Stack>
        </Radio.Group>
      )}
    </ActionDialog>
  );
}
