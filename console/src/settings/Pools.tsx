// SPDX-License-Identifier: Apache-2.0
import { useQuery } from "@tanstack/react-query";
import type { Schemas } from "../api/client";
import { poolsQuery } from "../api/queries";
import { count, sentence, size, span } from "../format/units";
import { forbidden } from "../subject/subject";
import { ActionButton } from "../ui/dialogs";
import { Card, Tag } from "../ui/page";
import { Empty, Loaded, message } from "../ui/states";
import { CreatePoolDialog, ExamineDialog, PoolSettingsDialog } from "./poolDialogs";

function PoolRow({ pool }: { pool: Schemas["Pool"] }) {
  const facts = [
    count(pool.disks, "disk"),
    size(pool.allocatedBytes),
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
          {pool.problem ? message(pool.problem) : facts.filter(Boolean).join(" · ")}
        </div>
        {Object.entries(pool.verbs).map(([operation, capability]) => {
          // A pool has one kind of snapshot, so the lack of compute snapshots is no limitation.
          const reason = operation !== "compute-snapshot" && forbidden(capability);
          return (
            reason && (
              <div key={operation} className="muted small">
                <b>No {sentence(operation).toLowerCase()}s.</b> {message(reason)}
              </div>
            )
          );
        })}
      </div>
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
