// SPDX-License-Identifier: Apache-2.0
import { useQuery } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { ActionButton } from "../ui/ActionButton";
import { perform } from "../ui/notices";
import { Card, Tag } from "../ui/page";
import { ErrorNote } from "../ui/states";
import { migrationsQuery } from "./queries";

/** A guest that has arrived can only be finished. */
function EndButton({ vm, arrived }: { vm: string; arrived: boolean }) {
  async function end() {
    const request = { params: { path: { vm } }, body: {} };
    const { warnings } = arrived
      ? await result(api.POST("/vms/{vm}/migration/finish", request))
      : await result(api.POST("/vms/{vm}/migration/abort", request));
    return { text: `${arrived ? "Finished" : "Aborted"} the migration of ${vm}.`, warnings };
  }
  return <ActionButton onClick={() => perform(end)}>{arrived ? "Finish" : "Abort"}</ActionButton>;
}

function MigrationRow({ migration }: { migration: Schemas["VmMigration"] }) {
  const { vm, disks, source, target, arrived, mode } = migration;
  return (
    <li>
      <div className="grow">
        <span className="name">{vm ?? disks.join(", ")}</span> from {source} to {target}{" "}
        <Tag tone="info">{arrived ? "arrived" : mode}</Tag>
      </div>
      {vm && <EndButton vm={vm} arrived={arrived} />}
    </li>
  );
}

export function Migrations() {
  const { data, error } = useQuery(migrationsQuery);
  if (error) return <ErrorNote error={error} />;
  if (!data?.length) return null;
  return (
    <Card title="Migrations">
      <ul className="rows">
        {data.map((each) => (
          <MigrationRow key={each.id} migration={each} />
        ))}
      </ul>
    </Card>
  );
}
