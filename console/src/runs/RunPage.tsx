// SPDX-License-Identifier: Apache-2.0
import { useQuery } from "@tanstack/react-query";
import { Link } from "wouter";
import { Work } from "../activity/Work";
import { api, result, type Schemas } from "../api/client";
import { message, problemText } from "../format/message";
import { operationName } from "../format/operation";
import { place } from "../format/place";
import { size, timestamp } from "../format/units";
import { ActionButton } from "../ui/ActionButton";
import { Brief } from "../ui/Details";
import { LongList } from "../ui/LongList";
import { perform } from "../ui/notices";
import { Card, Facts, PageTitle } from "../ui/page";
import { useUrlState } from "../ui/state";
import { Loaded, Note } from "../ui/states";
import { isActive, runQuery } from "./queries";
import { RUN_TONES, StateTag, took } from "./state";

type Vm = Schemas["RunVm"];

const ORDER = Object.keys(RUN_TONES);

function Messages({ of }: { of: Schemas["RunMessage"][] }) {
  return of.map(({ level, text, cure }) =>
    level === "note" ? (
      <div key={text} className="muted small">
        <Brief>{problemText(text)}</Brief>
      </div>
    ) : (
      <Note key={text} tone={level === "error" ? "bad" : "warn"}>
        <div>
          <Brief>{problemText(text)}</Brief>
        </div>
        {cure && (
          <div className="small">
            <Brief>{message(cure)}</Brief>
          </div>
        )}
      </Note>
    ),
  );
}

function facts(vm: Vm): string {
  return [
    vm.snapshot &&
      [vm.snapshot, vm.destinations.map(place).join(", ")].filter(Boolean).join(" in "),
    vm.consistency && `consistency: ${vm.consistency === "off" ? "powered off" : vm.consistency}`,
    vm.ended && `took ${took(vm)}`,
    vm.snapshot && `read ${size(vm.readBytes)} · stored ${size(vm.storedBytes)}`,
  ]
    .filter(Boolean)
    .join(" · ");
}

function VmRow({ vm }: { vm: Vm }) {
  if (vm.state === "running")
    return (
      <Work
        title={vm.name}
        state="running"
        tone="info"
        done={vm.progress?.doneBytes ?? 0}
        total={vm.progress?.totalBytes ?? null}
        notes={[`for ${took(vm)}`]}
      >
        {null}
      </Work>
    );
  return (
    <li>
      <div className="grow">
        <span className="name">{vm.name}</span> <StateTag state={vm.state} />
        <div className="muted small">{facts(vm)}</div>
        <Messages of={vm.messages} />
      </div>
    </li>
  );
}

async function cancel(run: string) {
  await result(api.DELETE("/runs/{run}", { params: { path: { run } } }));
  return {
    text: "The run stops at its next safe point. The next upkeep repeats what is still due.",
  };
}

/** The VM in the URL comes first, then those that have failed. */
function Run({ run }: { run: Schemas["Run"] }) {
  const [params] = useUrlState();
  const rank = ({ name, state }: Vm) => (name === params.get("vm") ? -1 : ORDER.indexOf(state));
  const total = (field: "readBytes" | "storedBytes") =>
    size(run.vms.reduce((sum, vm) => sum + vm[field], 0));
  return (
    <>
      <PageTitle
        title={`${operationName(run.operation)} of ${timestamp(run.started)}`}
        tags={<StateTag state={run.state} />}
        detail={<Link href="/runs">All runs</Link>}
      >
        {run.state === "running" && (
          <ActionButton size="sm" onClick={() => perform(() => cancel(run.id))}>
            Cancel the run
          </ActionButton>
        )}
      </PageTitle>
      {run.state === "interrupted" && (
        <Note tone="bad">Its process has died. The next upkeep repeats what is still due.</Note>
      )}
      <Messages of={run.messages} />
      <Card title="Summary">
        <div className="padded">
          <Facts
            rows={[
              ["Started by", run.actor],
              ["Ended", run.ended && timestamp(run.ended)],
              [isActive(run) ? "Running for" : "Took", took(run)],
              ["Read", total("readBytes")],
              ["Stored", total("storedBytes")],
              ["ID", run.id],
            ]}
          />
        </div>
      </Card>
      {run.vms.length > 0 && (
        <Card title="VMs">
          <LongList
            noun="VMs"
            rows={run.vms
              .toSorted((a, b) => rank(a) - rank(b))
              .map((vm) => [`${vm.name} ${vm.state}`, <VmRow key={vm.name} vm={vm} />])}
          />
        </Card>
      )}
    </>
  );
}

export function RunPage({ id }: { id: string }) {
  return <Loaded query={useQuery(runQuery(id))}>{(run) => <Run run={run} />}</Loaded>;
}
