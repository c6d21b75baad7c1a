// SPDX-License-Identifier: Apache-2.0

import { useQuery } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { command } from "../format/command";
import { ActionButton } from "../ui/ActionButton";
import { ActionDialog } from "../ui/ActionDialog";
import { perform } from "../ui/notices";
import { Card, Tag } from "../ui/page";
import { Loaded, Note } from "../ui/states";
import { restoreRemarks } from "./RestoreDialog";

async function resume(name: string) {
  const vm = await result(longApi.POST("/restores/{name}/resume", { params: { path: { name } } }));
  return { text: `Restored ${vm.name} from ${vm.snapshot}.`, warnings: restoreRemarks(vm) };
}

function AbortDialog({ historyOnly, name }: { historyOnly: boolean; name: string }) {
  async function run() {
    const { warnings } = await result(
      api.DELETE("/restores/{name}", { params: { path: { name } } }),
    );
    return { text: `Discarded the restore of ${name}.`, warnings };
  }
  return (
    <ActionDialog
      title={`Discard the restore of ${name}`}
      submitLabel="Discard"
      destructive
      command={command("vm restore", "--abort", name)}
      run={run}
    >
      {historyOnly ? (
        <Note tone="info">The VM stays, without the snapshots that were not copied yet.</Note>
      ) : (
        <Note tone="bad">What the guest has written since it started is lost permanently.</Note>
      )}
    </ActionDialog>
  );
}

function RestoreRow({
  restore: { name, pool, active, live, historyOnly },
}: {
  restore: Schemas["PendingRestore"];
}) {
  const blocked = active && "The restore is still running.";
  return (
    <li>
      <div className="grow">
        <span className="name">{name}</span> into {pool}{" "}
        <Tag tone={active ? "info" : "bad"}>{active ? "copying" : "interrupted"}</Tag>
        {live && !historyOnly && (
          <div className="muted small">
            The guest depends on the source until the copy is complete.
          </div>
        )}
      </div>
      <ActionButton needs="admin" blocked={blocked} onClick={() => perform(() => resume(name))}>
        Resume
      </ActionButton>
      <ActionButton
        needs="admin"
        blocked={blocked}
        dialog={<AbortDialog historyOnly={historyOnly} name={name} />}
      >
        Discard
      </ActionButton>
    </li>
  );
}

/** The unfinished restores, if there are any. */
export function Restores() {
  const query = useQuery({ queryKey: ["restores"], queryFn: () => result(api.GET("/restores")) });
  if (!query.error && !query.data?.length) return null;
  return (
    <Card title="Unfinished restores">
      <Loaded query={query}>
        {(restores) => (
          <ul className="rows">
            {restores.map((each) => (
              <RestoreRow key={`${each.pool}/${each.name}`} restore={each} />
            ))}
          </ul>
        )}
      </Loaded>
    </Card>
  );
}
