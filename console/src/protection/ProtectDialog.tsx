// SPDX-License-Identifier: Apache-2.0
import { Checkbox, Group, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { diskPath, vmUrl } from "../api/address";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { command, option } from "../format/command";
import { usePoolChoice } from "../settings/PoolChoice";
import { RetentionTimeline } from "../settings/RetentionTimeline";
import { disksOf } from "../subject/subject";
import { ActionDialog } from "../ui/ActionDialog";
import { useChoice } from "../ui/choice";
import { usePlan } from "../ui/plan";
import { useFlag, useText } from "../ui/state";
import { INTERVALS, useDomainChoice, useExcludedDisks, usePattern } from "./choices";
import { useDestinations, verificationsQuery } from "./queries";
import { ProtectionPlan, protectionNotice } from "./report";

const NEVER = "never";

/** The chosen destinations, and their fields. */
function useDestinationChoices(current: string[], ownPools: string[]) {
  const known = [...new Set([...current, ...(useDestinations(ownPools) ?? [])])];
  const [checked, setChecked] = useState(current);
  const [typed, input] = useText();
  const chosen = known.filter((each) => checked.includes(each));
  const fields = (
    <>
      {known.length > 0 && (
        <Checkbox.Group label="Replicate to" value={chosen} onChange={setChecked}>
          <Group mt={6}>
            {known.map((each) => (
              <Checkbox key={each} name="to" value={each} label={each} />
            ))}
          </Group>
        </Checkbox.Group>
      )}
      <TextInput
        label="New destination"
        name="to"
        placeholder="None; or USER@HOST:POOL through ssh"
        {...input}
      />
    </>
  );
  const to = [...new Set(typed ? [...chosen, typed] : chosen)];
  return [to, fields] as const;
}

type Props = { vm?: Schemas["Vm"]; current?: Schemas["Protection"] | undefined };

/** Protects a registered VM or changes its protection. Without one, it brings in a domain. */
export function ProtectDialog({ vm, current }: Props) {
  const [domain, domainField] = useDomainChoice("vm", !vm);
  const [pool, poolField] = usePoolChoice();
  const pools = vm ? disksOf(vm).map((disk) => diskPath(disk).pool) : [];
  const adopts = pools.length === 0;
  const [keep, keepInput] = useText(current?.keep ?? "7d");
  const oldTo = current?.to ?? [];
  const [to, toFields] = useDestinationChoices(oldTo, adopts ? [pool] : pools);
  const oldDestKeep = current?.destKeep ?? "";
  const [destKeep, destKeepInput] = useText(oldDestKeep);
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
      { value: "same", label: adopts ? "Report them" : "As before" },
      { value: "auto", label: "Take them in automatically" },
      ...(adopts ? [] : [{ value: "manual", label: "Report them" }]),
    ],
    initial: "same",
  });
  const [leaveDisks, leaveDisksInput] = useFlag();
  const [bitmaps, bitmapsInput] = useFlag();
  const [plainMirror, plainMirrorInput] = useFlag();
  const tests = testBoot !== NEVER;

  // Settings that are left out stay as they are, and a boot test that is given runs at once.
  const body = {
    vm: vm?.name ?? domain,
    keep,
    to: to.join() === oldTo.join() ? [] : to.length > 0 ? to : ["none"],
    destKeep: to.length === 0 || destKeep === oldDestKeep ? undefined : destKeep || "unset",
    testBoot: testBoot === oldTestBoot ? undefined : testBoot,
    pattern: tests && pattern && pattern !== oldPattern ? pattern : undefined,
    takeIn: leaveDisks || takeIn === "same" ? undefined : takeIn,
    pool: adopts ? pool : undefined,
    exclude,
    leaveDisks,
    bitmaps: (leaveDisks && bitmaps) || undefined,
    plainMirror: leaveDisks && plainMirror,
  };
  const plan = usePlan(
    body,
    () => result(api.POST("/protections", { body: { ...body, dryRun: true } })),
    (report) => <ProtectionPlan report={report} />,
  );
  async function run() {
    const report = await result(longApi.POST("/protections", { body }));
    return {
      ...protectionNotice(report, `${report.vm} is protected.`),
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
        option("--keep", keep),
        body.to.flatMap((each) => option("--to", each)),
        option("--dest-keep", body.destKeep),
        option("--test-boot", body.testBoot),
        option("--pattern", body.pattern),
        option("--take-in", body.takeIn),
        option("--pool", body.pool),
        excludeOptions,
        leaveDisks && "--leave-disks",
        body.bitmaps && "--bitmaps",
        body.plainMirror && "--plain-mirror",
      )}
      ready={body.vm !== ""}
      plan={plan}
      run={run}
    >
      {!vm && domainField}
      {adopts && poolField}
      {adopts && (
        <Checkbox
          label="Keep its disks where they are"
          name="leaveDisks"
          description="Varve only reads them into mirrors. The VM can be cloned and restored, but not reverted."
          {...leaveDisksInput}
        />
      )}
      {leaveDisks && (
        <>
          <Checkbox
            label="Read only the changes of qcow2 disks"
            name="bitmaps"
            description="The bitmap for this can break the revert of an internal snapshot."
            {...bitmapsInput}
          />
          <Checkbox
            label="Accept unencrypted mirrors of encrypted disks"
            name="plainMirror"
            {...plainMirrorInput}
          />
        </>
      )}
      <TextInput
        label="Retention"
        name="keep"
        description="24h,7d,4w keeps 24 hourly, 7 daily and 4 weekly snapshots."
        required
        data-autofocus
        {...keepInput}
      />
      <RetentionTimeline keep={keep} every="" />
      {toFields}
      {to.length > 0 && (
        <TextInput
          label="History at the destinations"
          name="destKeep"
          description="A retention rule such as 24h,30d,12m, or all. It covers only this VM."
          placeholder="Each destination's own rule"
          {...destKeepInput}
        />
      )}
      {!leaveDisks && !vm?.mirrored && takeInField}
      {testBootField}
      {tests && patternField}
      {(adopts || tests) && excludeField}
    </ActionDialog>
  );
}
