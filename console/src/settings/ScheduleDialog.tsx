// SPDX-License-Identifier: Apache-2.0
import { Checkbox, TextInput } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, result, type Schemas } from "../api/client";
import { schedulesQuery } from "../api/queries";
import { command, option } from "../format/command";
import { ActionDialog, Dialog } from "../ui/dialogs";
import { useFlag, useText } from "../ui/state";
import { Loaded, Note } from "../ui/states";
import { RetentionTimeline } from "./RetentionTimeline";
import { nameOf, SubjectChoice } from "./SubjectChoice";

const SETTLE_MILLIS = 300;

function Form({
  given,
  schedules,
}: {
  given: string | undefined;
  schedules: Schemas["ScheduleStatus"][];
}) {
  const [what, setWhat] = useState(given ?? "");
  const old = schedules.find(({ kind, name }) => `${kind}:${name}` === what);
  const [keep, keepInput] = useText(old?.keep ?? "7d,4w");
  const [every, everyInput] = useText(old?.every ?? "");
  const [quiesce, quiesceInput] = useFlag(old?.quiesce);
  const [shownKeep] = useDebouncedValue(keep, SETTLE_MILLIS);
  const [shownEvery] = useDebouncedValue(every, SETTLE_MILLIS);
  async function run() {
    const { warnings } = await result(
      api.POST("/schedules", { body: { what, keep, every: every || undefined, quiesce } }),
    );
    return { text: `Saved the schedule of ${nameOf(what)}.`, warnings };
  }
  const line = command(
    "schedule set",
    what || "WHAT",
    option("--keep", keep),
    option("--every", every),
    quiesce ? "--quiesce" : old?.quiesce && "--no-quiesce",
  );
  return (
    <ActionDialog
      title={given ? `Schedule of ${nameOf(given)}` : "Add a schedule"}
      submitLabel="Save"
      command={line}
      run={run}
    >
      {!given && <SubjectChoice value={what} onChange={setWhat} />}
      <TextInput
        label="Retention"
        description="24h,7d,4w keeps 24 hourly, 7 daily and 4 weekly snapshots."
        required
        data-autofocus
        {...keepInput}
      />
      <TextInput
        label="Interval"
        placeholder="The shortest unit of the retention"
        {...everyInput}
      />
      <Checkbox
        label="Freeze the guest's file systems"
        description="Needs the QEMU guest agent."
        {...quiesceInput}
      />
      {shownKeep && shownKeep !== "none" && (
        <RetentionTimeline keep={shownKeep} every={shownEvery} />
      )}
      {old && old.snapshots > 0 && keep !== old.keep && (
        <Note tone="warn">
          The next upkeep deletes those of this schedule's snapshots that the new retention does not
          keep.
        </Note>
      )}
    </ActionDialog>
  );
}

export function ScheduleDialog({ what }: { what?: string }) {
  const query = useQuery(schedulesQuery);
  if (query.data) return <Form given={what} schedules={query.data.schedules} />;
  return (
    <Dialog title="Schedule">
      <Loaded query={query}>{() => null}</Loaded>
    </Dialog>
  );
}
