// SPDX-License-Identifier: Apache-2.0

import { useQuery } from "@tanstack/react-query";
import { result } from "../api/client";
import { longApi } from "../api/operations";
import { command } from "../format/command";
import { ActionDialog } from "../ui/ActionDialog";
import { useChoice } from "../ui/choice";
import { Note } from "../ui/states";
import { clusterQuery } from "./queries";

export function MigrateDialog({ vm, from }: { vm: string; from: string }) {
  const query = useQuery(clusterQuery);
  const targets = (query.data?.members ?? [])
    .filter((each) => each.role === "host" && each.alive && !each.maintenance && each.name !== from)
    .map((each) => each.name);
  const [host, hostField] = useChoice({
    label: "Host",
    name: "host",
    options: targets,
    focus: true,
  });
  async function run() {
    const { target, warnings } = await result(
      longApi.POST("/vms/{vm}/migrate", { params: { path: { vm } }, body: { host } }),
    );
    return { text: `${vm} now runs on ${target}.`, warnings };
  }
  return (
    <ActionDialog
      title={`Migrate ${vm} from ${from}`}
      submitLabel="Migrate"
      command={command("vm migrate", vm, host || "HOST")}
      ready={host !== ""}
      run={run}
    >
      {hostField}
      {query.isSuccess && targets.length === 0 ? (
        <Note tone="warn">No other host is up and out of maintenance.</Note>
      ) : (
        <Note tone="info">
          The guest keeps running. Its memory is copied, and its disks are not.
        </Note>
      )}
    </ActionDialog>
  );
}
