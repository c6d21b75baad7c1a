// SPDX-License-Identifier: Apache-2.0
import { useQuery } from "@tanstack/react-query";
import { api, resultWith } from "../api/client";
import { count } from "../format/units";
import { recoverVm, undeleteDisk } from "../subject/undo";
import { ActionButton } from "../ui/ActionButton";
import { perform } from "../ui/notices";
import { Bytes, Card, Time } from "../ui/page";
import { Loaded } from "../ui/states";

/** The deleted disks that can still be recovered, if there are any. */
export function DeletedDisks() {
  const query = useQuery({
    queryKey: ["deleted-disks"],
    queryFn: () =>
      resultWith("deleted", api.GET("/disks", { params: { query: { deleted: true } } })),
  });
  if (!query.error && !query.data?.deleted.length) return null;
  return (
    <Card title="Deleted disks">
      <Loaded query={query}>
        {({ deleted }) => (
          <ul className="rows">
            {deleted.map(({ disk, snapshots, allocatedBytes, until, vm }) => (
              <li key={`${disk} ${until}`}>
                <div className="grow">
                  <div className="name">{disk}</div>
                  <div className="muted small">
                    {count(snapshots, "snapshot")}, <Bytes value={allocatedBytes} />. Removed{" "}
                    <Time value={until} />.
                  </div>
                </div>
                <ActionButton
                  onClick={() => perform(() => (vm ? recoverVm(vm) : undeleteDisk(disk)))}
                >
                  {vm ? `Recover VM ${vm}` : "Undo"}
                </ActionButton>
              </li>
            ))}
          </ul>
        )}
      </Loaded>
    </Card>
  );
}
