// SPDX-License-Identifier: Apache-2.0
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { command, option } from "../format/command";
import { place } from "../format/place";
import { count } from "../format/units";
import { startBatch } from "../overview/batch";
import { isAway } from "../overview/Drives";
import type { Row } from "../overview/rows";
import { protectionNotice } from "../protection/report";
import { useNameFromTime } from "../subject/TakeDialog";
import { ActionDialog } from "../ui/ActionDialog";
import type { Notice } from "../ui/notices";
import { usePlan } from "../ui/plan";
import { Note } from "../ui/states";
import { RulePlan, ruleNotice } from "./report";
import { type Rule, SYSTEM_LIBVIRT, values } from "./rule";

const EXPIRY_DAYS = 7;

export function RemoveRuleDialog({ libvirt }: { libvirt: string }) {
  const remove = (dryRun: boolean) =>
    result(
      (dryRun ? api : longApi).DELETE("/host-protection", {
        params: { query: { libvirt, dryRun } },
      }),
    );
  const plan = usePlan(
    { libvirt },
    () => remove(true),
    (report) => <RulePlan report={report} summary="New VMs will no longer be protected" />,
  );
  return (
    <ActionDialog
      title="Stop the backups of this host"
      submitLabel="Remove the rule"
      destructive
      command={command(
        "vm protect --all --off",
        option("--libvirt", libvirt !== SYSTEM_LIBVIRT && libvirt),
      )}
      plan={plan}
      run={async () =>
        ruleNotice(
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
    </ActionDialog>
  );
}

/** A transfer takes a snapshot if the VM has changed. One that fails does not stop the others. */
async function send(vm: string, destinations: string[]): Promise<Notice> {
  const failures: string[] = [];
  const warnings: string[] = [];
  for (const to of destinations) {
    await result(longApi.POST("/copies", { body: { what: `vm:${vm}`, to } })).then(
      (sent) => {
        failures.push(
          ...sent.failed.map(({ reason, cure }) => `${to}: ${reason}. ${cure}`),
          ...sent.copies.flatMap(({ problem }) => problem ?? []),
        );
        warnings.push(...sent.warnings, ...sent.copies.flatMap((each) => each.warnings));
      },
      (error: Error) => failures.push(`${to}: ${error.message}`),
    );
  }
  const failed = failures.length > 0;
  return {
    text: failed ? "Its backup is incomplete." : `Updated ${destinations.map(place).join(", ")}.`,
    failed,
    warnings: [...failures, ...warnings],
  };
}

type RunProps = { rule: Rule; rows: Row[]; drives: Schemas["Drive"][] };

/** Upkeep does only what is due, so this takes an extra backup of each VM. */
export function RunRuleDialog({ rule, rows, drives }: RunProps) {
  const name = useNameFromTime("manual");
  const connected = (row: Row) => row.protection.to.filter((to) => !isAway(to, drives));

  function backup(row: Row): { commands: string[]; run: () => Promise<Notice> } {
    const vm = row.name;
    if (row.kind === "domain")
      return {
        commands: [command("vm protect", vm)],
        run: async () =>
          protectionNotice(
            await result(longApi.POST("/protections", { body: { vm } })),
            "It is protected.",
          ),
      };
    if (connected(row).length > 0)
      return {
        commands: connected(row).map((to) => command("vm replicate", vm, to)),
        run: () => send(vm, connected(row)),
      };
    const policy = rule.covered.find((each) => each.vm === vm);
    if (values(policy, "direct").length > 0)
      return {
        commands: [],
        run: async () => ({ text: "None of its drives is connected.", failed: true }),
      };
    const quiesce = row.status === "running" && values(policy, "quiesce").length > 0;
    const body = { name, expires: `${EXPIRY_DAYS}d`, quiesce };
    return {
      commands: [
        command(
          "vm snapshot",
          `${vm}@${name}`,
          ["--expires", body.expires],
          quiesce && "--quiesce",
        ),
      ],
      async run() {
        const { warnings } = await result(
          longApi.POST("/vms/{vm}/snapshots", { params: { path: { vm } }, body }),
        );
        return { text: `Took the snapshot ${name}.`, warnings };
      },
    };
  }

  return (
    <ActionDialog
      title={`Back up ${count(rows.length, "VM")} now`}
      submitLabel="Back up"
      command={rows.flatMap((row) => backup(row).commands).join("\n")}
      run={() => startBatch("Backups", rows, (row) => backup(row).run)}
    >
      <div>
        Takes an extra backup of one VM after the other. The schedule is not changed.
        {values(rule, "direct").length === 0 &&
          rows.some((row) => connected(row).length === 0) &&
          ` The extra snapshots expire after ${EXPIRY_DAYS} days.`}
      </div>
      {rows.some((row) => connected(row).length > 0) && (
        <Note tone="warn">
          This can delete an earlier extra backup, such as one of the same day. To keep a state,
          take a snapshot of the VM.
        </Note>
      )}
      {values(rule, "to")
        .filter((to) => isAway(to, drives))
        .map((to) => (
          <Note key={to} tone="warn">
            Skips {place(to)}, which is away.
          </Note>
        ))}
    </ActionDialog>
  );
}
