// SPDX-License-Identifier: Apache-2.0
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { command, option } from "../format/command";
import { place } from "../format/place";
import { count } from "../format/units";
import { isAway } from "../overview/Drives";
import type { Row } from "../overview/rows";
import { runUrl } from "../runs/queries";
import { ActionDialog } from "../ui/ActionDialog";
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

type RunProps = { rule: Rule; rows: Row[]; drives: Schemas["Drive"][] };

/** Upkeep does only what is due, so this takes an extra backup of each VM. */
export function RunRuleDialog({ rule, rows, drives }: RunProps) {
  const connected = (row: Row) => row.protection.to.filter((to) => !isAway(to, drives));
  async function run() {
    const { ok, run, vms, warnings } = await result(
      longApi.POST("/host-backups", { body: { libvirt: rule.libvirt } }),
    );
    const done = vms.filter(({ state }) => state !== "failed").length;
    return {
      text: `Backed up ${done} of ${count(vms.length, "VM")}.`,
      failed: !ok,
      warnings,
      ...(!ok && { page: runUrl(run) }),
    };
  }
  return (
    <ActionDialog
      title={`Back up ${count(rows.length, "VM")} now`}
      submitLabel="Back up"
      command={command("backup now")}
      run={run}
    >
      <div>
        Takes an extra backup of one VM after the other, and continues if you close this tab. The
        schedule is not changed.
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
