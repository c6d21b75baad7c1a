// SPDX-License-Identifier: Apache-2.0
import { TextInput } from "@mantine/core";
import { queryOptions, skipToken, useQuery } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { queryClient, STATIC } from "../api/queries";
import { command, option } from "../format/command";
import { message } from "../format/message";
import { place } from "../format/place";
import { count, span, stateTime } from "../format/units";
import { usePattern } from "../protection/choices";
import { ActionButton } from "../ui/ActionButton";
import { ActionDialog } from "../ui/ActionDialog";
import { Brief, Details } from "../ui/Details";
import { LongList } from "../ui/LongList";
import { Card, Tag, Time } from "../ui/page";
import { useText } from "../ui/state";
import { Empty, Loaded } from "../ui/states";
import { type Preset, useHostSource } from "./source";

/** The server stores only the summary of a drill, so the tab that ran it keeps the report. */
const reportQuery = queryOptions<Schemas["DrillReport"]>({
  queryKey: ["drill-report"],
  ...STATIC,
  gcTime: Number.POSITIVE_INFINITY,
  queryFn: skipToken,
});

const score = ({ passed, vms }: Schemas["DrillSummary"]) =>
  `${passed} of ${count(vms, "VM")} passed`;
const hasFailed = ({ outcome }: Schemas["DrilledVm"]) =>
  outcome !== "booted" && outcome !== "disks-only";

export function DrillDialog(preset: Preset) {
  const source = useHostSource(preset, "drill");
  const [pattern, patternField] = usePattern("");
  const [timeout, timeoutInput] = useText();
  const [memory, memoryInput] = useText();
  async function run() {
    const body = {
      ...source.body,
      pattern: pattern || undefined,
      timeout: timeout || undefined,
      memory: memory || undefined,
    };
    const report = await result(longApi.POST("/drills", { body }));
    queryClient.setQueryData(reportQuery.queryKey, report);
    const { summary, damage, skipped, warnings = [] } = report;
    return {
      text: `${score(summary)} the drill.`,
      failed: !summary.ok,
      warnings: [...damage, ...skipped.map((each) => `Skipped ${each}`), ...warnings],
      page: "/protection",
    };
  }
  return (
    <ActionDialog
      title="Rehearse a restore"
      submitLabel="Run the drill"
      command={command(
        "vm restore",
        source.options,
        "--drill",
        option("--pattern", pattern),
        option("--timeout", timeout),
        option("--memory", memory),
      )}
      ready={source.ready}
      run={run}
    >
      <div>
        Restores temporary copies of all VMs into the pool, boots them on an isolated network, and
        deletes them. No existing VM is changed.
      </div>
      {source.fields}
      {patternField}
      <Details label="More settings">
        {source.moreFields}
        <TextInput label="Time-out" name="timeout" placeholder="5min" {...timeoutInput} />
        <TextInput
          label="Memory for the guests"
          name="memory"
          placeholder="Three quarters of what is available"
          {...memoryInput}
        />
      </Details>
    </ActionDialog>
  );
}

function DrilledRow({ vm }: { vm: Schemas["DrilledVm"] }) {
  const times = [
    vm.taken && `State of ${stateTime(vm.taken)}`,
    vm.restoreMicros && `restore ${span(vm.restoreMicros / 1000)}`,
    vm.bootMicros && `boot ${span(vm.bootMicros / 1000)}`,
  ];
  return (
    <li>
      <div className="grow">
        <span className="name">{vm.name}</span>{" "}
        <Tag tone={vm.outcome === "not-tested" ? "warn" : hasFailed(vm) ? "bad" : "good"}>
          {vm.outcome.replace("-", " ")}
        </Tag>
        {hasFailed(vm) && (
          <div>
            <Brief>{message(`${vm.detail}. ${vm.cure ?? ""}`)}</Brief>
          </div>
        )}
        <div className="muted small">{times.filter(Boolean).join(" · ")}</div>
      </div>
    </li>
  );
}

function Verdict({ drill }: { drill: Schemas["DrillSummary"] }) {
  if (drill.outdated) return <Tag tone="warn">Not valid</Tag>;
  return <Tag tone={drill.ok ? "good" : "bad"}>{score(drill)}</Tag>;
}

export function LastDrill() {
  const last = useQuery({
    queryKey: ["last-drill"],
    // The status runs all checks.
    refetchInterval: false,
    queryFn: async () => (await result(api.GET("/status"))).drill,
  });
  const report = useQuery(reportQuery).data;
  return (
    <Card
      title="Last drill"
      actions={
        <ActionButton needs="admin" dialog={<DrillDialog />}>
          Run a drill
        </ActionButton>
      }
    >
      <Loaded query={last}>
        {(drill) =>
          drill ? (
            <>
              <div className="padded">
                <Verdict drill={drill} /> from {place(drill.source)}, <Time value={drill.time} />
                {drill.outdated && ". Varve 0.3.0 could boot the wrong VM. Run the drill again."}
              </div>
              {report?.summary.time === drill.time && (
                <LongList
                  noun="VMs"
                  rows={report.vms
                    .toSorted((a, b) => Number(hasFailed(b)) - Number(hasFailed(a)))
                    .map((vm) => [vm.name, <DrilledRow key={vm.name} vm={vm} />])}
                />
              )}
            </>
          ) : (
            <Empty title="No drill yet">
              A drill proves that all VMs can be restored, and that they boot.
            </Empty>
          )
        }
      </Loaded>
    </Card>
  );
}
