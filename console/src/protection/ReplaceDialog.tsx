// SPDX-License-Identifier: Apache-2.0

import { Checkbox } from "@mantine/core";
import { api, result } from "../api/client";
import { longApi } from "../api/operations";
import { command } from "../format/command";
import { placeOption } from "../format/place";
import { ActionDialog } from "../ui/ActionDialog";
import { useChoice } from "../ui/choice";
import { usePlan } from "../ui/plan";
import { useFlag } from "../ui/state";
import { Note } from "../ui/states";
import { useProtectionDestinations } from "./queries";
import { ORIGINAL_EFFECT, REPLACE_EFFECT, restoreRemarks, showPlan } from "./RestoreDialog";
import { useTrust } from "./Withheld";

type Props = { vm: string; destinations: string[]; mirrored: boolean };

/** Restores a damaged VM. `destinations` may be empty once its disks are gone. */
export function ReplaceDialog({ vm, destinations, mirrored }: Props) {
  const used = useProtectionDestinations([]);
  const [from, fromField] = useChoice({
    label: "Restore from",
    name: "source",
    options: used && [...new Set([...destinations, ...used])].map(placeOption),
    other: { label: "Another place", description: "A pool, or USER@HOST:POOL through ssh." },
    focus: true,
  });
  const [live, liveInput] = useFlag();
  const [toOriginal, originalInput] = useFlag(mirrored);
  const [trustDefinition, trustField] = useTrust();
  const body = {
    source: `${from}/${vm}`,
    ...(toOriginal ? { toOriginal } : { replace: true, live }),
    trustDefinition,
  };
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
      command={command(
        "vm restore",
        `${from || "SOURCE"}/${vm}`,
        toOriginal ? "--to-original" : "--replace",
        live && !toOriginal && "--live",
        trustDefinition && "--trust-definition",
      )}
      ready={from !== ""}
      plan={plan}
      run={run}
    >
      <Note tone="info">{toOriginal ? ORIGINAL_EFFECT : REPLACE_EFFECT}</Note>
      {fromField}
      {mirrored && (
        <Checkbox label="Write to its original images" name="toOriginal" {...originalInput} />
      )}
      {!toOriginal && (
        <Checkbox label="Start it at once, and copy while it runs" name="live" {...liveInput} />
      )}
      {trustField}
    </ActionDialog>
  );
}
