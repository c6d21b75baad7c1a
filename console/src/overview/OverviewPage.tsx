// SPDX-License-Identifier: Apache-2.0

import { IconPlus } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import type { Schemas } from "../api/client";
import { overviewQuery } from "../api/queries";
import { count } from "../format/units";
import { AdoptVmDialog } from "../relocate/relocateDialogs";
import { ActionButton } from "../ui/dialogs";
import { PageTitle } from "../ui/page";
import { Loaded, Warnings } from "../ui/states";
import { Attention } from "./Attention";
import { DeletedDisks } from "./DeletedDisks";
import { FirstSteps } from "./FirstSteps";
import { PoolCard } from "./PoolCard";
import { SubjectTable } from "./SubjectTable";
import { AddVmDialog, CreateDiskDialog } from "./setupDialogs";

const DAY_SECONDS = 86_400;

function protection(rows: Schemas["OverviewRow"][]): string {
  const recent = rows.filter(
    (row) => row.newestSnapshot && row.newestSnapshot.ageSeconds < DAY_SECONDS,
  );
  const replicated = rows.filter((row) => row.newestReplica);
  return `Of ${count(rows.length, "VM or disk", "VMs and disks")}: ${recent.length} with a snapshot from the last 24 hours, ${replicated.length} fully replicated.`;
}

export function OverviewPage() {
  const full = useQuery(overviewQuery(false));
  const quick = useQuery({ ...overviewQuery(true), enabled: full.isPending });
  const query = full.isPending ? quick : full;
  const rows = query.data?.rows ?? [];
  return (
    <>
      <PageTitle title="Overview" detail={rows.length > 0 && protection(rows)}>
        {rows.length > 0 && (
          <>
            <ActionButton size="sm" dialog={<CreateDiskDialog />}>
              Create disk
            </ActionButton>
            <ActionButton size="sm" needs="admin" dialog={<AddVmDialog />}>
              Add VM
            </ActionButton>
            <ActionButton
              size="sm"
              needs="admin"
              leftSection={<IconPlus size={16} />}
              dialog={<AdoptVmDialog />}
            >
              Adopt VM
            </ActionButton>
          </>
        )}
      </PageTitle>
      <Loaded query={query}>
        {(overview) => (
          <>
            <Warnings of={overview.warnings} />
            {rows.length === 0 && <FirstSteps hasPool={overview.pools.length > 0} />}
            {overview.attention.length > 0 && <Attention items={overview.attention} />}
            {overview.pools.length > 0 && (
              <div className="cards">
                {overview.pools.map((pool) => (
                  <PoolCard key={pool.name} pool={pool} />
                ))}
              </div>
            )}
            {rows.length > 0 && <SubjectTable rows={rows} />}
            <DeletedDisks />
          </>
        )}
      </Loaded>
    </>
  );
}
