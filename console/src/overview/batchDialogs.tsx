// SPDX-License-Identifier: Apache-2.0

import { Checkbox, Group, Stack, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useRef, useState } from "react";
import { diskPath } from "../api/address";
import { api, result } from "../api/client";
import { longApi } from "../api/operations";
import { schedulesQuery } from "../api/queries";
import { command, option } from "../format/command";
import { place } from "../format/place";
import { expiry, typedTime } from "../format/time";
import { count } from "../format/units";
import { usePattern } from "../protection/choices";
import { inheritedSchedules, requireProtection } from "../protection/current";
import { copiesQuery, useProtectionDestinations, verificationsQuery } from "../protection/queries";
import { ProtectionPlan, protectionNotice } from "../protection/report";
import { usePoolChoice } from "../settings/PoolChoice";
import { useQuiescing } from "../subject/quiescing";
import { useNameFromTime } from "../subject/TakeDialog";
import { ActionDialog } from "../ui/ActionDialog";
import { usePlan } from "../ui/plan";
import { useFlag, useText } from "../ui/state";
import { ErrorNote, Note } from "../ui/states";
import { startBatch, type Task } from "./batch";
import { type Row, rowKey, rowName, rowTarget } from "./rows";

type Props = { rows: Row[] };

const NO_VM = "It is a disk without a VM.";
const POOL_SCHEDULE =
  "It follows the schedule of its pool. To replace that, use Protect on its page.";

function commands(rows: Row[], line: (row: Row) => string): string {
  return rows.map(line).join("\n");
}

const included = (rows: Row[], task: Task) => rows.filter((row) => typeof task(row) !== "string");

/** Names every row, because a search may hide a part of the selection. */
function Scope({ rows, task }: Props & { task: Task }) {
  const reasons = new Set(rows.map(task).filter((each) => typeof each === "string"));
  const names = (some: Row[]) => some.map(rowName).join(", ");
  return (
    <>
      <div className="name">{names(included(rows, task))}</div>
      {[...reasons].map((reason) => (
        <Note
          key={reason}
          tone="warn"
          title={`Skips ${names(rows.filter((row) => task(row) === reason))}`}
        >
          {reason}
        </Note>
      ))}
    </>
  );
}

export function SnapshotManyDialog({ rows }: Props) {
  const [name, nameInput] = useText(useNameFromTime("manual"));
  const [expires, expiresInput] = useText();
  const [quiesce, quiesceFlag, quiesceInput] = useQuiescing();
  const runs = (row: Row) => row.status === "running";
  const body = { name, expires: typedTime(expires) };
  const task: Task = (row) =>
    row.disks.length === 0 && !row.problem
      ? "It has no disk in a pool. Take its first snapshot separately, or protect it."
      : async () => {
          const taken =
            row.kind === "vm"
              ? await result(
                  longApi.POST("/vms/{vm}/snapshots", {
                    params: { path: { vm: rowTarget(row) } },
                    body: { ...body, quiesce: runs(row) ? quiesce : undefined },
                  }),
                )
              : await result(
                  longApi.POST("/pools/{pool}/disks/{disk}/snapshots", {
                    params: { path: diskPath(rowTarget(row)) },
                    body,
                  }),
                );
          const first = "snapshots" in taken ? taken.snapshots[0] : taken;
          return {
            text: `Took the snapshot ${name}.${expiry(first?.expires)}`,
            warnings: taken.warnings,
          };
        };
  const chosen = included(rows, task);
  return (
    <ActionDialog
      title={`Take ${count(chosen.length, "snapshot")}`}
      submitLabel="Take snapshots"
      command={commands(chosen, (row) =>
        command(
          row.kind === "vm" ? "vm snapshot" : "snapshot create",
          `${row.name}@${name}`,
          option("--expires", typedTime(expires)),
          runs(row) && quiesceFlag,
        ),
      )}
      ready={chosen.length > 0}
      run={() => startBatch("Snapshots", rows, task)}
    >
      <Scope rows={rows} task={task} />
      <TextInput
        label="Name"
        name="name"
        description="They are taken one after the other, so they are not atomic across VMs."
        required
        data-autofocus
        {...nameInput}
      />
      <TextInput
        label="Expires"
        name="expires"
        placeholder="Never"
        description="A duration or a date: 72h, 30d, 2027-06-30."
        {...expiresInput}
      />
      {quiesceInput}
    </ActionDialog>
  );
}

export function TestManyDialog({ rows }: Props) {
  const { data, error } = useQuery(verificationsQuery);
  const schedules = data?.schedules;
  const [pattern, patternField] = usePattern("");
  const [timeout, timeoutInput] = useText();
  const patternOf = (row: Row) =>
    schedules?.find(({ vm }) => vm === row.name)?.pattern || pattern || undefined;
  const task: Task = (row) => {
    if (row.kind === "disk") return NO_VM;
    if (row.snapshots === 0) return "It has no snapshot to boot.";
    return async () => {
      const body = { pattern: patternOf(row), timeout: timeout || undefined };
      const {
        passed,
        snapshot,
        detail,
        warnings = [],
      } = await result(
        longApi.POST("/vms/{vm}/verifications", { params: { path: { vm: rowTarget(row) } }, body }),
      );
      return {
        text: `The snapshot ${snapshot} ${passed ? "booted" : "did not boot"}.`,
        failed: !passed,
        warnings: passed ? warnings : [detail, ...warnings],
      };
    };
  };
  const chosen = included(rows, task);
  return (
    <ActionDialog
      title={`Test ${count(chosen.length, "VM")}`}
      submitLabel="Boot clones"
      command={commands(chosen, (row) =>
        command(
          "vm verify",
          row.name,
          option("--pattern", patternOf(row)),
          option("--timeout", timeout),
        ),
      )}
      ready={chosen.length > 0 && schedules !== undefined}
      run={() => startBatch("Boot tests", rows, task)}
    >
      <Scope rows={rows} task={task} />
      {error && <ErrorNote error={error} />}
      <Note tone="info">
        The newest snapshot of each VM boots in a temporary clone without a network, one at a time.
        A VM whose scheduled test has a pattern uses that one.
      </Note>
      {patternField}
      <TextInput label="Time-out" name="timeout" placeholder="5min" {...timeoutInput} />
    </ActionDialog>
  );
}

/** It only adds protection: no VM loses a destination, or gets a shorter retention. */
export function ProtectManyDialog({ rows }: Props) {
  const scheduleList = useQuery(schedulesQuery);
  const copyList = useQuery(copiesQuery);
  const schedules = scheduleList.data?.schedules;
  const copies = copyList.data?.copies;
  const error = scheduleList.error ?? copyList.error;
  function reasonToSkip(row: Row) {
    if (row.kind === "disk") return NO_VM;
    return inheritedSchedules(schedules ?? [], row.name, row.disks).length > 0
      ? POOL_SCHEDULE
      : undefined;
  }
  const vms = rows.filter((row) => !reasonToSkip(row));
  const isNew = (row: Row) => row.disks.length === 0;
  const [leaveDisks, leaveDisksInput] = useFlag();
  const [pool, poolField] = usePoolChoice({ mirrors: leaveDisks });
  const [keep, keepInput] = useText("7d");
  const known =
    useProtectionDestinations(
      vms.flatMap((row) => (isNew(row) ? pool : row.disks.map((disk) => diskPath(disk).pool))),
    ) ?? [];
  const [checked, setChecked] = useState<string[]>([]);
  const [typed, typedInput] = useText();
  const added = [...known.filter((each) => checked.includes(each)), ...(typed ? [typed] : [])];

  function request(row: Row) {
    const scheduled = schedules?.some(
      (each) => each.kind === "vm" && each.name === row.name && each.keep !== "none",
    );
    const followed = (copies ?? [])
      .filter(({ disk, follows }) => follows && row.disks.includes(disk))
      .map(({ to }) => to);
    return {
      vm: rowTarget(row),
      keep: scheduled ? undefined : keep,
      to: added.length > 0 ? [...new Set([...row.protection.to, ...followed, ...added])] : [],
      pool: (isNew(row) && pool) || undefined,
      leaveDisks: isNew(row) && leaveDisks,
    };
  }
  // A VM whose plan was refused must not be changed, even if the cause has gone since.
  const refusals = useRef(new Map<string, Error>());
  async function planAll() {
    const refused = new Map<string, Error>();
    refusals.current = refused;
    const plans = [];
    for (const row of vms) {
      const report = await result(
        api.POST("/protections", { body: { ...request(row), dryRun: true } }),
      ).catch((error: Error) => error);
      if (report instanceof Error) refused.set(rowKey(row), report);
      plans.push({ row, report });
    }
    return plans.toSorted(
      (a, b) => Number(b.report instanceof Error) - Number(a.report instanceof Error),
    );
  }
  const plan = usePlan(vms.map(request), planAll, (plans) => (
    <Stack gap="xs">
      {plans.map(({ row, report }) => (
        <div key={rowKey(row)}>
          <h3>
            {rowName(row)}
            {report instanceof Error && " cannot be protected"}
          </h3>
          {report instanceof Error ? (
            <ErrorNote error={report} />
          ) : (
            <ProtectionPlan report={report} />
          )}
        </div>
      ))}
    </Stack>
  ));
  const task: Task = (row) =>
    reasonToSkip(row) ??
    (async () => {
      const refusal = refusals.current.get(rowKey(row));
      if (refusal) throw refusal;
      await requireProtection(rowName(row), row.kind === "vm" ? row.protection : undefined);
      return protectionNotice(
        await result(longApi.POST("/protections", { body: request(row) })),
        "It is protected.",
      );
    });
  function line(row: Row) {
    const body = request(row);
    return command(
      "vm protect",
      row.name,
      option("--keep", body.keep),
      body.to.flatMap((to) => option("--to", to)),
      option("--pool", body.pool),
      body.leaveDisks && "--leave-disks",
    );
  }
  return (
    <ActionDialog
      title={`Protect ${count(vms.length, "VM")}`}
      submitLabel="Protect"
      command={commands(vms, line)}
      ready={vms.length > 0 && pool !== "" && schedules !== undefined && copies !== undefined}
      plan={plan}
      run={() => startBatch("Protection", rows, task)}
    >
      <Scope rows={rows} task={task} />
      {error && <ErrorNote error={error} />}
      {vms.some(isNew) && (
        <>
          {poolField}
          <Checkbox
            label="Keep their disks where they are"
            name="leaveDisks"
            description="The pool then stores a mirror of each. Otherwise their disks move into the pool."
            {...leaveDisksInput}
          />
        </>
      )}
      <TextInput
        label="Retention"
        name="keep"
        description="7d,4w keeps 7 daily and 4 weekly snapshots. A VM that has a retention keeps it."
        required
        data-autofocus
        {...keepInput}
      />
      {known.length > 0 && (
        <Checkbox.Group label="Add these destinations" value={checked} onChange={setChecked}>
          <Group mt={6}>
            {known.map((to) => (
              <Checkbox key={to} name="to" value={to} label={place(to)} />
            ))}
          </Group>
        </Checkbox.Group>
      )}
      <TextInput
        label="New destination"
        name="to"
        placeholder="None; or USER@HOST:POOL through ssh"
        {...typedInput}
      />
    </ActionDialog>
  );
}
