// SPDX-License-Identifier: Apache-2.0

import { Checkbox, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useRef } from "react";
import { diskPath, vmUrl } from "../api/address";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { poolsQuery, schedulesQuery } from "../api/queries";
import { command, option } from "../format/command";
import { interval, retention } from "../format/policy";
import { usePoolChoice } from "../settings/PoolChoice";
import { RetentionTimeline } from "../settings/RetentionTimeline";
import { disksOf } from "../subject/subject";
import { ActionDialog } from "../ui/ActionDialog";
import { useChoice } from "../ui/choice";
import { Details } from "../ui/Details";
import { usePlan } from "../ui/plan";
import { useFlag, useText } from "../ui/state";
import { Note } from "../ui/states";
import { INTERVALS, useDomainChoice, useExcludedDisks, usePattern } from "./choices";
import { fetchProtection, inheritedSchedules, requireProtection } from "./current";
import { verificationsQuery } from "./queries";
import { ProtectionPlan, protectionNotice } from "./report";
import {
  AWAY,
  BITMAPS,
  negatable,
  PLAIN_MIRROR,
  QUIESCE,
  TIME,
  useDestinationChoices,
  useOptionalFlag,
  words,
} from "./settings";

const NEVER = "never";

/** Drops the advice to use an option that the form has already offered. */
const withoutAdvice = <T extends { notes: string[] }>(report: T): T => ({
  ...report,
  notes: report.notes.filter((note) => !note.endsWith("add --take-in auto")),
});

type Props = { vm?: Schemas["Vm"]; current?: Schemas["Protection"] | undefined };

/** Protects a registered VM or changes its protection. Without one, it brings in a domain. */
export function ProtectDialog({ vm, current }: Props) {
  const [domain, domainField] = useDomainChoice("vm", !vm);
  const [leaveDisks, leaveDisksInput] = useFlag();
  const [pool, poolField] = usePoolChoice({ mirrors: leaveDisks });
  const pools = vm ? disksOf(vm).map((disk) => diskPath(disk).pool) : [];
  const adopts = pools.length === 0;
  const loadsPools = !useQuery(poolsQuery).isFetched;
  const [keep, keepInput] = useText(current?.keep ?? "7d");
  const stored = useQuery(schedulesQuery);
  const schedules = stored.data?.schedules ?? [];
  const inherited = vm ? inheritedSchedules(schedules, vm.name, disksOf(vm)) : [];
  const schedule = schedules.find(({ kind, name }) => kind === "vm" && name === vm?.name);
  const scheduled = schedule !== undefined && schedule.keep !== "none";
  const oldAt = schedule?.at ?? "";
  const [at, atInput] = useText(inherited[0]?.at ?? oldAt);
  const oldQuiesce = schedule?.quiesce ?? false;
  const [quiesce, quiesceInput] = useFlag(oldQuiesce || inherited.some((each) => each.quiesce));
  const oldTo = current?.to ?? [];
  const [to, toFields] = useDestinationChoices(oldTo, adopts ? [pool] : pools);
  const oldDestKeep = current?.destKeep ?? "";
  const [destKeep, destKeepInput] = useText(oldDestKeep);
  const oldAway = current?.away.join(" ") ?? "";
  const [away, awayInput] = useText(oldAway);
  const oldTestBoot = current?.testBoot ?? NEVER;
  const [testBoot, testBootField] = useChoice({
    label: "Boot test",
    name: "testBoot",
    options: [{ value: NEVER, label: "Never" }, ...INTERVALS],
    initial: oldTestBoot,
  });
  const oldPattern = useQuery(verificationsQuery).data?.schedules.find(
    (each) => each.vm === vm?.name,
  )?.pattern;
  const [pattern, patternField] = usePattern(oldPattern);
  const [exclude, excludeOptions, excludeField] = useExcludedDisks(vm);
  const [takeIn, takeInField] = useChoice({
    label: "Snapshots from virt-manager or Cockpit",
    name: "takeIn",
    options: [
      { value: "same", label: adopts ? "Only warn about them" : "Unchanged" },
      { value: "auto", label: "Convert them to Varve snapshots automatically" },
      ...(adopts ? [] : [{ value: "manual", label: "Only warn about them" }]),
    ],
    initial: "same",
  });
  const [bitmaps, bitmapsInput] = useFlag();
  const [changedBitmaps, changedBitmapsField] = useOptionalFlag(BITMAPS);
  const mirrored = leaveDisks || Boolean(vm?.mirrored);
  const [plainMirror, plainMirrorInput] = useFlag();
  const tests = testBoot !== NEVER;

  // Settings that are left out stay as they are, and a boot test that is given runs at once.
  const body = {
    vm: vm?.name ?? domain,
    // A retention that is sent overrides the rule for all VMs.
    keep: scheduled && keep === current?.keep ? undefined : keep,
    at: at === oldAt ? undefined : at || "00:00",
    quiesce: quiesce === oldQuiesce ? undefined : quiesce,
    to: to.join() === oldTo.join() ? [] : to.length > 0 ? to : ["none"],
    destKeep: to.length === 0 || destKeep === oldDestKeep ? undefined : destKeep || "unset",
    away: to.length === 0 || away === oldAway ? [] : words(away || "none"),
    testBoot: testBoot === oldTestBoot ? undefined : testBoot,
    pattern: tests && pattern && pattern !== oldPattern ? pattern : undefined,
    takeIn: leaveDisks || takeIn === "same" ? undefined : takeIn,
    pool: (adopts && pool) || undefined,
    exclude,
    leaveDisks,
    bitmaps: (leaveDisks && bitmaps) || changedBitmaps,
    plainMirror: mirrored && plainMirror,
  };
  const planned = useRef(current);
  const plan = usePlan(
    body,
    async () => {
      if (vm) planned.current = await fetchProtection(vm.name);
      return result(api.POST("/protections", { body: { ...body, dryRun: true } }));
    },
    (report) => <ProtectionPlan report={withoutAdvice(report)} />,
  );
  async function run() {
    if (vm) await requireProtection(vm.name, planned.current);
    const report = await result(longApi.POST("/protections", { body }));
    return {
      ...protectionNotice(withoutAdvice(report), `${report.vm} is protected.`),
      page: `${vmUrl(report.vm)}/protection`,
    };
  }
  return (
    <ActionDialog
      title={vm ? `Protect ${vm.name}` : "Protect a VM"}
      submitLabel="Protect"
      command={command(
        "vm protect",
        body.vm || "DOMAIN",
        option("--keep", body.keep),
        option("--at", body.at),
        negatable("quiesce", body.quiesce),
        body.to.flatMap((each) => option("--to", each)),
        option("--dest-keep", body.destKeep),
        body.away.flatMap((each) => option("--away", each)),
        option("--test-boot", body.testBoot),
        option("--pattern", body.pattern),
        option("--take-in", body.takeIn),
        option("--pool", body.pool),
        excludeOptions,
        leaveDisks && "--leave-disks",
        negatable("bitmaps", body.bitmaps),
        body.plainMirror && "--plain-mirror",
      )}
      ready={body.vm !== "" && !(vm && stored.isPending) && !(adopts && loadsPools)}
      plan={plan}
      run={run}
    >
      {inherited.map((each) => (
        <Note key={each.name} tone="warn">
          For this VM, these settings replace the schedule of pool {each.name}, which takes a
          snapshot every {interval(each.every)} and keeps {retention(each.keep)}.
        </Note>
      ))}
      {adopts && (
        <div className="pair">
          {!vm && domainField}
          {poolField}
        </div>
      )}
      {adopts && (
        <Checkbox
          label="Keep its disks where they are"
          name="leaveDisks"
          description="Each snapshot reads the disks and stores their changes in the pool. A revert needs the VM to be off."
          {...leaveDisksInput}
        />
      )}

      <div className="pair">
        <TextInput
          label="Retention"
          name="keep"
          description="24h,7d,4w keeps 24 hourly, 7 daily and 4 weekly snapshots."
          required
          data-autofocus
          {...keepInput}
        />
        <TextInput {...TIME} placeholder="00:00" {...atInput} />
      </div>
      <RetentionTimeline keep={keep} every="" />
      {toFields}
      {to.length > 0 && (
        <TextInput
          label="History at the destinations"
          name="destKeep"
          description="A retention rule such as 24h,30d,12mo, or all. It covers only this VM."
          placeholder="Each destination's own rule"
          {...destKeepInput}
        />
      )}
      {testBootField}
      {tests && patternField}
      <Details label="More settings">
        {to.length > 0 && <TextInput {...AWAY} {...awayInput} />}
        <Checkbox {...QUIESCE} {...quiesceInput} />
        {leaveDisks && <Checkbox {...BITMAPS} {...bitmapsInput} />}
        {vm?.mirrored && changedBitmapsField}
        {mirrored ? <Checkbox {...PLAIN_MIRROR} {...plainMirrorInput} /> : takeInField}
        {(adopts || mirrored || tests) && excludeField}
      </Details>
    </ActionDialog>
  );
}
