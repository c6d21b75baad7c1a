// SPDX-License-Identifier: Apache-2.0

import { Menu } from "@mantine/core";
import { IconPlus } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import type { Schemas } from "../api/client";
import { overviewQuery } from "../api/queries";
import { count } from "../format/units";
import { ProtectDialog } from "../protection/ProtectDialog";
import { ProtectHostDialog } from "../protection/ProtectHostDialog";
import { Replicas, useLocalReplicas } from "../protection/Replicas";
import { RestoreDialog } from "../protection/RestoreDialog";
import { AdoptVmDialog } from "../relocate/relocateDialogs";
import { ActionButton } from "../ui/ActionButton";
import { ActionItem, ActionMenu } from "../ui/ActionMenu";
import { PageTitle } from "../ui/page";
import { Loaded, Warnings } from "../ui/states";
import { Attention } from "./Attention";
import { DeletedDisks } from "./DeletedDisks";
import { FirstSteps } from "./FirstSteps";
import { PoolCard } from "./PoolCard";
import { SubjectTable } from "./SubjectTable";
import { AddVmDialog, AdoptDiskDialog, CreateDiskDialog } from "./setupDialogs";

const DAY_SECONDS = 86_400;

function protection(rows: Schemas["OverviewRow"][]): string {
  const recent = rows.filter(
    (row) => row.newestSnapshot && row.newestSnapshot.ageSeconds < DAY_SECONDS,
  );
  const replicated = rows.filter((row) => row.newestReplica);
  return `Of ${count(rows.length, "VM or disk", "VMs and disks")}: ${recent.length} with a snapshot from the last 24 hours, ${replicated.length} fully replicated.`;
}

function Actions({ hasPool, hasRows }: { hasPool: boolean; hasRows: boolean }) {
  const blocked = !hasPool && "Create a pool first.";
  return (
    <>
      {hasRows && (
        <ActionButton
          size="sm"
          variant="filled"
          needs="admin"
          leftSection={<IconPlus size={16} />}
          dialog={<ProtectDialog />}
        >
          Protect a VM
        </ActionButton>
      )}
      <ActionMenu size="sm" label="More ways to add a VM or disk">
        <ActionItem needs="admin" blocked={blocked} dialog={<ProtectHostDialog />}>
          Back up all domains
        </ActionItem>
        <ActionItem needs="admin" blocked={blocked} dialog={<AdoptVmDialog />}>
          Adopt a VM without protection
        </ActionItem>
        <ActionItem needs="admin" blocked={blocked} dialog={<AddVmDialog />}>
          Register a VM
        </ActionItem>
        <ActionItem needs="admin" blocked={blocked} dialog={<RestoreDialog />}>
          Restore a VM
        </ActionItem>
        <Menu.Divider />
        <ActionItem blocked={blocked} dialog={<CreateDiskDialog />}>
          Create a disk
        </ActionItem>
        <ActionItem needs="admin" blocked={blocked} dialog={<AdoptDiskDialog />}>
          Adopt an image
        </ActionItem>
      </ActionMenu>
    </>
  );
}

export function OverviewPage() {
  const full = useQuery(overviewQuery(false));
  const quick = useQuery({ ...overviewQuery(true), enabled: full.isPending });
  const query = full.isPending ? quick : full;
  const replicas = useLocalReplicas();
  const all = query.data?.rows ?? [];
  const rows = replicas.loading
    ? all.filter((row) => row.kind === "vm")
    : all.filter((row) => row.kind === "vm" || !replicas.disks.has(row.name));
  return (
    <>
      <PageTitle title="Overview" detail={rows.length > 0 && !replicas.loading && protection(rows)}>
        {query.data && <Actions hasPool={query.data.pools.length > 0} hasRows={all.length > 0} />}
      </PageTitle>
      <Loaded query={query}>
        {(overview) => (
          <>
            <Warnings of={overview.warnings} />
            {all.length === 0 && <FirstSteps hasPool={overview.pools.length > 0} />}
            {overview.attention.length > 0 && <Attention items={overview.attention} />}
            {rows.length > 0 && <SubjectTable rows={rows} />}
            {(replicas.disks.size > 0 || replicas.vms.error) && <Replicas />}
            {overview.pools.length > 0 && (
              <div className="cards">
                {overview.pools.map((pool) => (
                  <PoolCard key={pool.name} pool={pool} />
                ))}
              </div>
            )}
            <DeletedDisks />
          </>
        )}
      </Loaded>
    </>
  );
}
