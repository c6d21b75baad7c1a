// SPDX-License-Identifier: Apache-2.0

import { Checkbox } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { api, result } from "../api/client";
import { longApi } from "../api/operations";
import { command } from "../format/command";
import { ActionDialog } from "../ui/ActionDialog";
import { useChoice } from "../ui/choice";
import { usePlan } from "../ui/plan";
import { useFlag } from "../ui/state";
import { Note } from "../ui/states";
import { copiesQuery } from "./queries";
import { REPLACE_EFFECT, restoreRemarks, showPlan } from "./RestoreDialog";

/** Restores a damaged VM. `destinations` may be empty once its disks are gone. */
export function ReplaceDialog({ vm, destinations }: { vm: string; destinations: string[] }) {
  const copies = useQuery(copiesQuery);
  const used = (copies.data?.copies ?? []).map(({ to }) => to);
  const [from, fromField] = useChoice({
    label: "Restore from",
    name: "source",
    options: copies.isPending ? undefined : [...new Set([...destinations, ...used])],
    other: { label: "Another place", description: "POOL, USER@HOST:POOL or repo::NAME" },
    focus: true,
  });
  const [live, liveInput] = useFlag();
  const body = { source: `${from}/${vm}`, replace: true, live };
  const restore = (dryRun: boolean) =>
    result((dryRun ? api : longApi).POST("/restores", { body: { ...body, dryRun } }));
  const plan = usePlan(body, () => restore(true), showPlan);
  async function run() {
    const restored = await restore(false);
    return {
      text: `Restored ${vm} from ${restored.snapshot}.`,
      warnings: restoreRemarks(restored),
    };
  }
  return (
    <ActionDialog
      title={`Restore ${vm} in place`}
      submitLabel="Replace"
      destructive
      command={command("vm restore", `${from || "SOURCE"}/${vm}`, "--replace", live && "--live")}
      ready={from !== ""}
      plan={plan}
      run={run}
    >
      <Note tone="info">{REPLACE_EFFECT}</Note>
      {fromField}
      <Checkbox label="Start it at once, and copy while it runs" name="live" {...liveInput} />
    </ActionDialog>
  );
}
