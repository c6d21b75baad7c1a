// SPDX-License-Identifier: Apache-2.0
import { Button, Checkbox, Stack, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { poolsQuery } from "../api/queries";
import { command, option } from "../format/command";
import { count } from "../format/units";
import { ActionDialog } from "../ui/ActionDialog";
import { useChoice } from "../ui/choice";
import { openDialog } from "../ui/dialogs";
import { usePlan } from "../ui/plan";
import { useFlag, useText } from "../ui/state";
import { Note, Warnings } from "../ui/states";
import { INTERVALS, usePattern } from "./choices";
import { unmatched, unsetOptions, useStoredRule } from "./policy";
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

type Report = Schemas["HostProtection"] & { warnings?: string[] };

const CONNECTION = { label: "libvirt connection", name: "libvirt", placeholder: "qemu:///system" };
const UNCHANGED = { value: "", label: "Unchanged" };

function HostPlan({ report, summary }: { report: Report; summary: string }) {
  const { vms, ended, skipped, warnings = [] } = report;
  const failing = [...vms, ...ended].filter(({ ok }) => !ok);
  return (
    <Stack gap="xs">
      <Note tone="info" title={summary}>
        {ended.length > 0 && `Protection ends for ${ended.map(({ vm }) => vm).join(", ")}.`}
        {skipped.map((each) => (
          <div key={each}>Skips {each}</div>
        ))}
      </Note>
      <Warnings of={[...unmatched(report.unmatched), ...warnings]} />
      {failing.map((each) => (
        <div key={each.vm}>
          <strong>This fails for {each.vm}</strong>
          <Warnings of={protectionNotice(each, "").warnings} />
        </div>
      ))}
      {[...vms, ...ended]
        .filter(({ ok }) => ok)
        .map((each) => (
          <div key={each.vm}>
            <strong>{each.vm}</strong>
            <ProtectionPlan report={each} />
          </div>
        ))}
    </Stack>
  );
}

function notice({ ok, vms, ended, warnings = [] }: Report, success: string, failure: string) {
  const failures = [...vms, ...ended].flatMap(({ vm, steps }) =>
    steps.flatMap(({ problem, cure }) => (problem ? [`VM ${vm}: ${problem}. ${cure ?? ""}`] : [])),
  );
  return { text: ok ? success : failure, failed: !ok, warnings: [...failures, ...warnings] };
}

function RemoveRuleDialog({ connection }: { connection: string }) {
  const [libvirt, libvirtInput] = useText(connection);
  const remove = (dryRun: boolean) =>
    result(
      (dryRun ? api : longApi).DELETE("/host-protection", {
        params: { query: { libvirt: libvirt || undefined, dryRun } },
      }),
    );
  const plan = usePlan(
    { libvirt },
    () => remove(true),
    (report) => <HostPlan report={report} summary="New VMs will no longer be protected" />,
  );
  return (
    <ActionDialog
      title="Remove the rule for all VMs"
      submitLabel="Remove the rule"
      destructive
      command={command("vm protect --all --off", option("--libvirt", libvirt))}
      plan={plan}
      run={async () =>
        notice(
          await remove(false),
          "The rule is removed.",
          "The rule stays, because the protection of some VMs could not be ended.",
        )
      }
    >
      <div>
        Ends the protection that the rule has set up. Snapshots, replicas and backups stay, and VMs
        with their own settings remain protected.
      </div>
      <TextInput {...CONNECTION} {...libvirtInput} />
    </ActionDialog>
  );
}

/** Stores the rule for all domains. An empty field keeps what the rule has. */
export function ProtectHostDialog() {
  const pools = useQuery(poolsQuery)
    .data?.filter(({ kind }) => kind === "virtual")
    .map(({ name }) => name);
  const [pool, poolField] = useChoice({
    label: "Pool",
    name: "pool",
    description: "Stores a mirror of each disk, with its snapshots.",
    options: pools && pools.length > 1 ? [UNCHANGED, ...pools] : pools,
  });
  const [keep, keepInput] = useText();
  const [at, atInput] = useText();
  const [to, toFields] = useDestinationChoices([], [pool]);
  const [local, localInput] = useFlag();
  const [destKeep, destKeepInput] = useText();
  const [away, awayInput] = useText();
  const [except, exceptInput] = useText();
  const [testBoot, testBootField] = useChoice({
    label: "Boot test",
    name: "testBoot",
    options: [UNCHANGED, { value: "never", label: "Never" }, ...INTERVALS],
  });
  const [pattern, patternField] = usePattern("");
  const tests = testBoot !== "" && testBoot !== "never";
  const [quiesce, quiesceField] = useOptionalFlag(QUIESCE);
  const [bitmaps, bitmapsField] = useOptionalFlag(BITMAPS);
  const [plainMirror, plainMirrorInput] = useFlag();
  const [libvirt, libvirtInput] = useText();
  const [unset, storedRule] = useStoredRule(libvirt || CONNECTION.placeholder);
  const body = {
    unset,
    pool: pool || undefined,
    keep: keep || undefined,
    at: at || undefined,
    to: local ? ["none"] : to,
    destKeep: (!local && destKeep) || undefined,
    away: local ? [] : words(away),
    except: words(except),
    testBoot: testBoot || undefined,
    pattern: (tests && pattern) || undefined,
    quiesce,
    bitmaps,
    plainMirror,
    libvirt: libvirt || undefined,
  };
  const plan = usePlan(
    body,
    () => result(api.POST("/host-protection", { body: { ...body, dryRun: true } })),
    (report) => (
      <HostPlan
        report={report}
        summary={`Protects ${count(report.vms.filter(({ ok }) => ok).length, "VM")} now, and new VMs automatically`}
      />
    ),
  );
  const run = async () =>
    notice(
      await result(longApi.POST("/host-protection", { body })),
      "The rule is saved. New VMs are protected automatically.",
      "The rule is saved, but has failed for some VMs.",
    );
  return (
    <ActionDialog
      title="Protect all VMs"
      submitLabel="Save the rule"
      command={command(
        "vm protect --all",
        option("--pool", pool),
        option("--keep", keep),
        option("--at", at),
        body.to.flatMap((each) => option("--to", each)),
        option("--dest-keep", body.destKeep),
        body.away.flatMap((each) => option("--away", each)),
        body.except.flatMap((each) => option("--except", each)),
        option("--test-boot", testBoot),
        option("--pattern", body.pattern),
        negatable("quiesce", quiesce),
        negatable("bitmaps", bitmaps),
        plainMirror && "--plain-mirror",
        unsetOptions(unset),
        option("--libvirt", libvirt),
      )}
      plan={plan}
      run={run}
    >
      <div className="spread">
        <div className="grow">
          One rule protects all present and future VMs, and moves no disk. A new rule needs a pool
          and a retention. For an existing one, fill in only what changes.
        </div>
        <Button
          variant="default"
          size="xs"
          onClick={() => openDialog(<RemoveRuleDialog connection={libvirt} />)}
        >
          Remove the rule…
        </Button>
      </div>
      {storedRule}
      {poolField}
      <div className="pair">
        <TextInput
          label="Retention"
          name="keep"
          description="7d,4w keeps 7 daily and 4 weekly snapshots."
          data-autofocus
          {...keepInput}
        />
        <TextInput {...TIME} placeholder="Such as 02:00" {...atInput} />
      </div>
      <TextInput
        label="VMs to leave out"
        name="except"
        description="Names or patterns, such as test-* build. The word none clears the list."
        {...exceptInput}
      />
      <Checkbox label="Stop copying to all destinations" {...localInput} />
      {!local && (
        <>
          {toFields}
          {to.length > 0 && <Note>These replace the rule's previous destinations.</Note>}
          <TextInput
            label="History at the destinations"
            name="destKeep"
            description="Such as 30d,12m, or all. With unset, each destination applies its own retention."
            {...destKeepInput}
          />
          <TextInput {...AWAY} placeholder="Unchanged" {...awayInput} />
        </>
      )}
      {testBootField}
      {tests && patternField}
      {quiesceField}
      {bitmapsField}
      <Checkbox {...PLAIN_MIRROR} {...plainMirrorInput} />
      <TextInput {...CONNECTION} {...libvirtInput} />
    </ActionDialog>
  );
}
