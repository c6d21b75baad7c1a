// SPDX-License-Identifier: Apache-2.0

import { TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { vmsQuery } from "../api/queries";
import { command, option } from "../format/command";
import { interval } from "../format/policy";
import { ActionDialog } from "../ui/ActionDialog";
import { useChoice } from "../ui/choice";
import { useText } from "../ui/state";
import { Note } from "../ui/states";
import { INTERVALS, useExcludedDisks, usePattern } from "./choices";
import { verificationsQuery } from "./queries";

type Props = {
  vm?: string;
  snapshot?: string;
  /** The snapshot as NAME#ID. */
  target?: string;
  replica?: Schemas["RestorableVm"];
};

/** Tests a snapshot of a VM or of its replica. A test of the newest one can be scheduled. */
export function BootTestDialog({ replica, ...given }: Props) {
  const vms = useQuery(vmsQuery).data;
  const [vm, vmField] = useChoice({
    label: "VM",
    name: "vm",
    options: vms?.map(({ name }) => name),
    initial: given.vm,
    focus: true,
  });
  const registered = vms?.find(({ name }) => name === vm);
  const names = (replica ?? registered)?.snapshots.map(({ name }) => name) ?? [];
  const [snapshot, snapshotField] = useChoice({
    label: "Snapshot",
    name: "snapshot",
    options: [{ value: "", label: "The newest" }, ...names.toReversed()],
    initial: given.snapshot,
    focus: true,
  });
  const schedules = useQuery(verificationsQuery).data?.schedules;
  const [pattern, patternField] = usePattern(schedules?.find((each) => each.vm === vm)?.pattern);
  const [timeout, timeoutInput] = useText();
  const [repeat, everyField] = useChoice({
    label: "Repeat",
    name: "every",
    options: [{ value: "", label: "Test once, now" }, ...INTERVALS],
  });
  const every = snapshot ? "" : repeat;
  const [exclude, excludeOptions, excludeField] = useExcludedDisks(registered);

  const pool = replica?.location;
  const subject = pool ? `${pool}/${vm}` : vm;
  const params = { path: { vm } };
  const test = { pool, pattern: pattern || undefined, timeout: timeout || undefined, exclude };
  async function schedule() {
    const { warnings } = await result(
      api.POST("/vms/{vm}/verification-schedule", { params, body: { ...test, every } }),
    );
    return {
      text: `The newest snapshot of ${subject} is now tested every ${interval(every)}.`,
      warnings,
    };
  }
  async function verify() {
    const chosen = snapshot === given.snapshot ? given.target : snapshot;
    const body = { ...test, snapshot: chosen || snapshot || undefined };
    const done = await result(longApi.POST("/vms/{vm}/verifications", { params, body }));
    return {
      text: `${subject}@${done.snapshot} ${done.passed ? "booted" : "did not boot"}.`,
      failed: !done.passed,
      warnings: [...(done.passed ? [] : [done.detail]), ...(done.warnings ?? [])],
    };
  }
  return (
    <ActionDialog
      title={`Test that ${given.vm ? subject : "a VM"} boots`}
      submitLabel={every ? "Schedule" : "Boot a clone"}
      command={command(
        "vm verify",
        `${subject || "VM"}${snapshot && `@${snapshot}`}`,
        option("--pattern", pattern),
        option("--timeout", timeout),
        option("--every", every),
        excludeOptions,
      )}
      ready={vm !== "" && schedules !== undefined}
      run={every ? schedule : verify}
    >
      <Note tone="info">
        A temporary clone starts without a network, and is deleted afterwards.
      </Note>
      {!given.vm && vmField}
      {snapshotField}
      {patternField}
      <TextInput label="Time-out" name="timeout" placeholder="5min" {...timeoutInput} />
      {excludeField}
      {!snapshot && everyField}
    </ActionDialog>
  );
}
