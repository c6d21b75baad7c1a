// SPDX-License-Identifier: Apache-2.0

import { useQuery } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { schedulesQuery } from "../api/queries";
import { command } from "../format/command";
import { message } from "../format/message";
import { interval, retention } from "../format/policy";
import { count } from "../format/units";
import { ActionButton } from "../ui/ActionButton";
import { ActionDialog } from "../ui/ActionDialog";
import { LongList, problemsFirst } from "../ui/LongList";
import { type Notice, perform } from "../ui/notices";
import { Card, Tag, Time } from "../ui/page";
import { Empty, Loaded, Note, Warnings } from "../ui/states";
import { RetentionTimeline } from "./RetentionTimeline";
import { ScheduleDialog } from "./ScheduleDialog";

export async function runUpkeep(): Promise<Notice> {
  const { ok, events, warnings } = await result(longApi.POST("/upkeep", { body: {} }));
  const failures = events.filter(({ kind }) => kind === "failed" || kind === "full");
  return {
    text: ok ? "Upkeep finished." : "Upkeep could not do everything.",
    failed: !ok,
    warnings: [...failures.map((each) => `${each.subject}: ${each.text}`), ...warnings],
  };
}

function RemoveDialog({ what, schedule }: { what: string; schedule: Schemas["ScheduleStatus"] }) {
  async function run() {
    const { warnings } = await result(api.DELETE("/schedules", { params: { query: { what } } }));
    return { text: `Removed the schedule of ${schedule.name}.`, warnings };
  }
  return (
    <ActionDialog
      title={`Remove the schedule of ${schedule.name}`}
      submitLabel="Remove"
      destructive
      command={command("schedule remove", what)}
      run={run}
    >
      <Note tone="warn">
        No more snapshots are taken. The {count(schedule.snapshots, "snapshot")} that it took will
        stay.
      </Note>
    </ActionDialog>
  );
}

export function ScheduleRow({ schedule }: { schedule: Schemas["ScheduleStatus"] }) {
  const { kind, name, keep, every, at, next, problem } = schedule;
  const what = `${kind}:${name}`;
  const needs = kind === "pool" ? "admin" : "operator";
  return (
    <li>
      <div className="grow">
        <span className="name">{name}</span> <Tag>{kind === "vm" ? "VM" : kind}</Tag>{" "}
        {schedule.quiesce && <Tag tone="info">quiesced</Tag>}
        <div className="muted small">
          {keep === "none"
            ? "Takes no snapshots"
            : `Every ${interval(every)}${at ? ` at ${at}` : ""}, keeps ${retention(keep)}`}
          {(schedule.disks > 0 || !problem) &&
            ` · ${count(schedule.snapshots, "snapshot")} on ${count(schedule.disks, "disk")}`}
          {next && (
            <>
              {" "}
              · next due <Time value={next} />
            </>
          )}
        </div>
        {problem && <Note tone="bad">{message(problem)}</Note>}
      </div>
      <ActionButton needs={needs} dialog={<ScheduleDialog what={what} />}>
        Change
      </ActionButton>
      <ActionButton needs={needs} dialog={<RemoveDialog what={what} schedule={schedule} />}>
        Remove
      </ActionButton>
      <RetentionTimeline keep={keep} every={every} />
    </li>
  );
}

export function Schedules() {
  const actions = (
    <>
      <ActionButton needs="admin" onClick={() => perform(runUpkeep)}>
        Run upkeep now
      </ActionButton>
      <ActionButton variant="filled" dialog={<ScheduleDialog />}>
        Add schedule
      </ActionButton>
    </>
  );
  const query = useQuery(schedulesQuery);
  return (
    <>
      <Warnings of={query.data?.unreadable} />
      <Card title="Schedules" actions={actions}>
        <Loaded query={query}>
          {({ schedules }) =>
            schedules.length === 0 ? (
              <Empty title="No schedules">
                A schedule takes snapshots, and deletes the old ones by its retention.
              </Empty>
            ) : (
              <LongList
                noun="schedules"
                rows={problemsFirst(schedules).map((each) => [
                  each.name,
                  <ScheduleRow key={`${each.kind} ${each.name}`} schedule={each} />,
                ])}
              />
            )
          }
        </Loaded>
      </Card>
    </>
  );
}
