// SPDX-License-Identifier: Apache-2.0

import { useQuery } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { poolsQuery } from "../api/queries";
import { message } from "../format/message";
import { count, sentence, size, span } from "../format/units";
import { forbidden } from "../subject/subject";
import { ActionButton } from "../ui/ActionButton";
import { Brief } from "../ui/Details";
import { Card, Tag } from "../ui/page";
import { Empty, Loaded } from "../ui/states";
import { CreatePoolDialog, ExamineDialog, PoolSettingsDialog, ReleaseDialog } from "./poolDialogs";

function heldText({ bytes, complete }: Schemas["HeldFiles"]): string {
  if (bytes === 0) return complete ? "" : "space held open by VMs is unknown";
  return `${complete ? "" : "at least "}${size(bytes)} of deleted layers held open`;
}

function PoolRow({ pool }: { pool: Schemas["Pool"] }) {
  // Reads the pool's layers and the host's processes, so it is not polled.
  const details = useQuery({
    queryKey: ["pool-details", pool.name],
    enabled: pool.kind === "virtual" && !pool.problem,
    refetchInterval: false,
    queryFn: () => result(api.GET("/pools/{pool}", { params: { path: { pool: pool.name } } })),
  }).data;
  const facts = [
    count(pool.disks, "disk"),
    size(pool.allocatedBytes),
    details?.heldOpen && heldText(details.heldOpen),
    details?.autoRefresh === false && "auto-refresh is off",
    details && details.readRate > 0 && `backups read at most ${size(details.readRate)}/s`,
    pool.undeleteSeconds > 0 && `deletes can be undone for ${span(pool.undeleteSeconds * 1000)}`,
    pool.hosts.length > 0 && `hosts: ${pool.hosts.join(", ")}`,
    pool.witnesses.length > 0 && `witnesses: ${pool.witnesses.join(", ")}`,
  ];
  return (
    <li>
      <div className="grow">
        <span className="name">{pool.name}</span> <Tag>{pool.kind} storage</Tag>{" "}
        {pool.problem && <Tag tone="bad">unavailable</Tag>}
        <div>
          <code>{pool.path}</code>
        </div>
        <div className="muted small">
          <Brief>{pool.problem ? message(pool.problem) : facts.filter(Boolean).join(" · ")}</Brief>
        </div>
        {Object.entries(pool.verbs).map(([operation, capability]) => {
          // A pool has one kind of snapshot, so the lack of compute snapshots is no limitation.
          const reason = operation !== "compute-snapshot" && forbidden(capability);
          return (
            reason && (
              <div key={operation} className="muted small">
                <b>No {sentence(operation).toLowerCase()}s.</b> <Brief>{message(reason)}</Brief>
              </div>
            )
          );
        })}
      </div>
      {Boolean(details?.heldOpen?.bytes) && (
        <ActionButton needs="admin" dialog={<ReleaseDialog pool={pool.name} />}>
          Release space
        </ActionButton>
      )}
      <ActionButton needs="admin" dialog={<ExamineDialog pool={pool.name} />}>
        Examine
      </ActionButton>
      <ActionButton
        needs="admin"
        blocked={pool.kind === "external" && "Only a pool on virtual storage has these settings."}
        dialog={<PoolSettingsDialog pool={pool} />}
      >
        Change
      </ActionButton>
    </li>
  );
}

export function Pools() {
  return (
    <Card
      title="Pools"
      actions={
        <ActionButton needs="admin" variant="filled" dialog={<CreatePoolDialog />}>
          Create pool
        </ActionButton>
      }
    >
      <Loaded query={useQuery(poolsQuery)}>
        {(pools) =>
          pools.length === 0 ? (
            <Empty title="No pools">A pool is where Varve keeps disks and their snapshots.</Empty>
          ) : (
            <ul className="rows">
              {pools.map((pool) => (
                <PoolRow key={pool.id} pool={pool} />
              ))}
            </ul>
          )
        }
      </Loaded>
    </Card>
  );
}
