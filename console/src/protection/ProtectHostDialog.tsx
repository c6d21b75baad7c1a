// SPDX-License-Identifier: Apache-2.0
import { Checkbox, Stack, TextInput } from "@mantine/core";
import { api, result } from "../api/client";
import { longApi } from "../api/operations";
import { command, option } from "../format/command";
import { usePoolChoice } from "../settings/PoolChoice";
import { ActionDialog } from "../ui/ActionDialog";
import { usePlan } from "../ui/plan";
import { useFlag, useText } from "../ui/state";
import { Warnings } from "../ui/states";
import { ProtectionPlan, protectionNotice } from "./report";

const words = (text: string) => text.split(/\s+/).filter(Boolean);

/** Stores the rule for all domains. An empty field keeps what the rule has. */
export function ProtectHostDialog() {
  const [pool, poolField] = usePoolChoice();
  const [keep, keepInput] = useText();
  const [at, atInput] = useText();
  const [to, toInput] = useText();
  const [except, exceptInput] = useText();
  const [libvirt, libvirtInput] = useText();
  const [quiesce, quiesceInput] = useFlag();
  const body = {
    pool,
    keep: keep || undefined,
    at: at || undefined,
    to: words(to),
    except: words(except),
    libvirt: libvirt || undefined,
    quiesce: quiesce || undefined,
  };
  const plan = usePlan(
    body,
    () => result(api.POST("/host-protection", { body: { ...body, dryRun: true } })),
    ({ vms, ended, skipped }) => (
      <Stack gap="xs">
        {[...vms, ...ended].map((report) => (
          <div key={report.vm}>
            <strong>{report.vm}</strong>
            {report.ok ? (
              <ProtectionPlan report={report} />
            ) : (
              <Warnings of={protectionNotice(report, "").warnings ?? []} />
            )}
          </div>
        ))}
        <Warnings of={skipped.map((each) => `Skipped ${each}`)} />
      </Stack>
    ),
  );
  async function run() {
    const {
      ok,
      vms,
      ended,
      warnings = [],
    } = await result(longApi.POST("/host-protection", { body }));
    const failures = [...vms, ...ended].flatMap(({ vm, steps }) =>
      steps.flatMap(({ problem }) => (problem ? [`${vm}: ${problem}`] : [])),
    );
    return {
      text: ok
        ? "The rule is stored. Upkeep applies it to new domains."
        : "The rule is stored, but has failed for some VMs.",
      failed: !ok,
      warnings: [...failures, ...warnings],
    };
  }
  return (
    <ActionDialog
      title="Back up all domains"
      submitLabel="Store the rule"
      command={command(
        "vm protect --all",
        option("--pool", pool),
        option("--keep", keep),
        option("--at", at),
        body.to.flatMap((each) => option("--to", each)),
        body.except.flatMap((each) => option("--except", each)),
        option("--libvirt", libvirt),
        quiesce && "--quiesce",
      )}
      plan={plan}
      run={run}
    >
      <div>No disk moves. If there is a rule already, empty fields keep its settings.</div>
      {poolField}
      <TextInput label="Retention" name="keep" placeholder="7d,4w" data-autofocus {...keepInput} />
      <TextInput label="Time of daily snapshots" name="at" placeholder="00:00" {...atInput} />
      <TextInput
        label="Destinations"
        name="to"
        placeholder="POOL, USER@HOST:POOL or repo::NAME"
        {...toInput}
      />
      <TextInput label="Except" name="except" placeholder="test-* build-*" {...exceptInput} />
      <TextInput label="Connection" name="libvirt" placeholder="qemu:///system" {...libvirtInput} />
      <Checkbox label="Quiesce the guests through their agents" name="quiesce" {...quiesceInput} />
    </ActionDialog>
  );
}
