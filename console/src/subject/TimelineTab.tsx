// SPDX-License-Identifier: Apache-2.0

import { NativeSelect, Stack } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { diskPath } from "../api/address";
import { api, result, type Schemas } from "../api/client";
import { schedulesQuery } from "../api/queries";
import { gaps } from "../chart/gaps";
import { StatesChart } from "../chart/StatesChart";
import { message } from "../format/message";
import { place } from "../format/place";
import { DAY, HOUR } from "../format/policy";
import { count, span, stateTime, timestamp } from "../format/units";
import { vmStatusQuery } from "../protection/queries";
import { plausibleTimes } from "../tree/order";
import { Brief, Details } from "../ui/Details";
import { LongList } from "../ui/LongList";
import { Card } from "../ui/page";
import { useUrlState } from "../ui/state";
import { Empty, Loaded, Note } from "../ui/states";
import { StateRow } from "./StateRow";

type Props = { vm: Schemas["Vm"]; disk: string };

const RANGES = [
  { value: "", label: "All time" },
  { value: "1", label: "Last 24 hours" },
  { value: "7", label: "Last 7 days" },
  { value: "30", label: "Last 30 days" },
  { value: "365", label: "Last year" },
];

/** The most specific schedule applies. */
function useSchedule({ vm, disk }: Props) {
  const schedules = useQuery(schedulesQuery).data?.schedules;
  const schedule = [`disk:${disk}`, `vm:${vm.name}`, `pool:${diskPath(disk).pool}`]
    .map((what) => schedules?.find(({ kind, name }) => `${kind}:${name}` === what))
    .find(Boolean);
  return schedule?.keep === "none" ? undefined : schedule;
}

function Picture({ timeline, ...subject }: Props & { timeline: Schemas["VmTimeline"] }) {
  const [params, change] = useUrlState();
  const schedule = useSchedule(subject);
  const destKeep = useQuery(vmStatusQuery(subject.vm.name)).data?.row?.protection.destKeep;
  const dates = timeline.states.map(({ taken }) => Date.parse(taken));
  // The browser's clock may be a little behind the server's.
  const times = plausibleTimes(dates, Date.now() + DAY);
  const to = Math.max(Date.now(), times.at(-1) ?? 0);
  const days = Number(RANGES.find(({ value }) => value === params.get("days"))?.value);
  const from = days ? to - days * DAY : Math.min(times[0] ?? to, to - 2 * HOUR);
  const states = timeline.states
    .map((state, i) => ({ ...state, time: times[i] ?? to }))
    .filter(({ time }) => time >= from);
  const missed = schedule
    ? gaps(times, to, [schedule.keep, destKeep].join(), schedule.every).filter(
        (gap) => gap.to > from,
      )
    : [];
  const [longest] = missed.toSorted((a, b) => b.to - b.from - (a.to - a.from));
  const selected = states.find(({ id }) => id === params.get("state"));
  const local = states.filter((state) => state.local);
  const lanes = [
    ...(subject.vm.direct && local.length === 0
      ? []
      : [{ label: subject.vm.mirrored ? "in its mirrors" : "on the VM", states: local }]),
    ...timeline.destinations
      .filter(({ problem }) => !problem)
      .map(({ to }) => ({
        label: `in ${place(to)}`,
        states: states.filter(({ destinations }) => destinations.includes(to)),
      })),
  ];
  const range = (
    <NativeSelect
      aria-label="Period"
      data={RANGES}
      value={days || ""}
      onChange={(event) => change({ days: event.target.value })}
    />
  );
  return (
    <Card title="Recoverable states" actions={range}>
      <Stack className="padded" gap="xs">
        {states.length === 0 ? (
          <Empty title="No state in this period" />
        ) : (
          <StatesChart
            lanes={lanes}
            gaps={missed}
            from={from}
            to={to}
            selected={selected}
            onSelect={({ id }) => change({ state: id })}
          />
        )}
        {longest && (
          <Note tone="warn">
            {count(missed.length, "gap")} in the schedule.{" "}
            {missed.length > 1 ? "The longest" : "It"} lasts {span(longest.to - longest.from)}, from{" "}
            {timestamp(longest.from)}.
          </Note>
        )}
        {selected ? (
          <ul className="rows card">
            <StateRow {...subject} state={selected} />
          </ul>
        ) : (
          <div className="muted">
            Click a state to revert to it, restore it or browse its files.
          </div>
        )}
      </Stack>
    </Card>
  );
}

/** The states of a VM in its pools, replicas and backups. */
export function TimelineTab({ vm, disk }: Props) {
  const query = useQuery({
    queryKey: ["timeline", vm.name],
    // Each request contacts all destinations.
    refetchInterval: false,
    queryFn: () => result(api.GET("/vms/{vm}/timeline", { params: { path: { vm: vm.name } } })),
  });
  return (
    <Loaded query={query}>
      {(timeline) => (
        <>
          {timeline.destinations.map(
            ({ to, problem, cure }) =>
              problem && (
                <Note key={to} tone="warn" title={`The states in ${place(to)} are not listed`}>
                  <div>
                    <Brief>{message(problem)}</Brief>
                  </div>
                  {cure && <Details label="What to do">{cure}</Details>}
                </Note>
              ),
          )}
          {timeline.states.length > 0 && <Picture vm={vm} disk={disk} timeline={timeline} />}
          <Card title="Timeline">
            {timeline.states.length === 0 ? (
              <Empty title="No snapshots">Take a snapshot, or protect the VM.</Empty>
            ) : (
              <LongList
                noun="states"
                rows={timeline.states
                  .toReversed()
                  .map((state) => [
                    `${state.name} ${stateTime(state.taken)}`,
                    <StateRow key={state.selector} vm={vm} disk={disk} state={state} />,
                  ])}
              />
            )}
          </Card>
        </>
      )}
    </Loaded>
  );
}
