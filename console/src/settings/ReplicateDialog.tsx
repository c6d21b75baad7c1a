// SPDX-License-Identifier: Apache-2.0

import { Checkbox } from "@mantine/core";
import { useState } from "react";
import { diskPath } from "../api/address";
import { result } from "../api/client";
import { longApi } from "../api/operations";
import { command } from "../format/command";
import { copyNoun, place, placeOption, repositoryOf } from "../format/place";
import { count, size } from "../format/units";
import { useDestinations } from "../protection/queries";
import { ActionDialog } from "../ui/ActionDialog";
import { useChoice } from "../ui/choice";
import { useFlag } from "../ui/state";
import { nameOf, SubjectChoice } from "./SubjectChoice";

/** The pools of `disks`, which are those of `what`, are not offered as destinations. */
export function ReplicateDialog(props: { what?: string; to?: string; disks?: string[] }) {
  const [what, setWhat] = useState(props.what ?? "");
  const isVm = what.startsWith("vm:");
  const [to, toField] = useChoice({
    label: "Destination",
    name: "to",
    options: useDestinations((props.disks ?? []).map((disk) => diskPath(disk).pool))?.map(
      placeOption,
    ),
    initial: props.to,
    other: {
      label: "Another host",
      description: "USER@HOST:POOL through ssh, which needs the role admin.",
    },
    focus: true,
  });
  const [verb, done] = repositoryOf(to) ? ["Back up", "Backed up"] : ["Replicate", "Replicated"];
  const [follow, followInput] = useFlag(!props.to);
  const [memory, memoryInput] = useFlag();
  const [takeOver, takeOverInput] = useFlag();
  async function run() {
    const { copies, failed, warnings } = await result(
      longApi.POST("/copies", {
        body: { what, to, follow, memory: memory || undefined, takeOver },
      }),
    );
    const sent = size(copies.reduce((sum, each) => sum + each.sentBytes, 0));
    return {
      text: `${done} ${copies.length} of ${count(copies.length + failed.length, "disk")} to ${place(to)}; sent ${sent}.`,
      failed: failed.length > 0,
      warnings: [
        ...failed.map((each) => `${each.disk}: ${each.reason}. ${each.cure}`),
        ...copies.flatMap((each) => [...each.warnings, ...(each.problem ? [each.problem] : [])]),
        ...warnings,
      ],
    };
  }
  return (
    <ActionDialog
      title={props.what ? `${verb} ${nameOf(props.what)}` : verb}
      submitLabel={verb}
      command={command(
        isVm ? "vm replicate" : "replica send",
        isVm ? nameOf(what) : what || "WHAT",
        to || "POOL",
        follow && "--follow",
        memory && "--memory",
        takeOver && "--take-over",
      )}
      ready={to !== ""}
      run={run}
    >
      {!props.what && <SubjectChoice value={what} onChange={setWhat} />}
      {toField}
      <Checkbox
        label={`Update the ${copyNoun(to)} on every upkeep`}
        name="follow"
        {...followInput}
      />
      {isVm && <Checkbox label="Include saved memory" name="memory" {...memoryInput} />}
      <Checkbox
        label="Take over"
        name="takeOver"
        description="Makes this host's state current, even if the VM was restored elsewhere."
        {...takeOverInput}
      />
    </ActionDialog>
  );
}
