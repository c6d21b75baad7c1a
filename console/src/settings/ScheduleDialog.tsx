// SPDX-License-Identifier: Apache-2.0
import { Checkbox, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, result } from "../api/client";
import { schedulesQuery } from "../api/queries";
import { command, option } from "../format/command";
import { ActionDialog } from "../ui/ActionDialog";
import { useFlag, useText } from "../ui/state";
import { ErrorNote, Note } from "../ui/states";
import { RetentionTimeline } from "./RetentionTimeline";
import { nameOf, SubjectChoice } from "./SubjectChoice";

export function ScheduleDialog({ what: given }: { what?: string }) {
  const query = useQuery(schedulesQuery);
  const [what, setWhat] = useState(given ?? "");
  const old = query.data?.schedules.find(({ kind, name }) => `${kind}:${name}` === what);
  const [keep, keepInput] = useText(old?.keep ?? "7d,4w");
  const [every, everyInput] = useText(old?.every ?? "");
  const [quiesce, quiesceInput] = useFlag(old?.quiesce);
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
      ready={query.isSuccess}
      run={run}
    >
      {query.error && <ErrorNote error={query.error} />}
      {!given && <SubjectChoice value={what} onChange={setWhat} />}
      <TextInput
        label="Retention"
        description="24h,7d,4w keeps 24 hourly, 7 daily and 4 weekly snapshots."
        required
        data-autofocus
        name="keep"
        {...keepInput}
      />
      <TextInput
        label="Interval"
        placeholder="The shortest unit of the retention"
        name="every"
        {...everyInput}
      />
      <Checkbox
        label="Freeze the guest's file systems"
        description="Needs the QEMU guest agent."
        name="quiesce"
        {...quiesceInput}
      />
      <RetentionTimeline keep={keep} every={every} />
      {old && old.snapshots > 0 && keep !== old.keep && (
        <Note tone="warn">
          The next upkeep deletes those of this schedule's snapshots that the new retention does not
          keep.
        </Note>
      )}
    </ActionDialog>
  );
}
