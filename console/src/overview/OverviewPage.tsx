// SPDX-License-Identifier: Apache-2.0

import { Menu } from "@mantine/core";
import { IconPlus } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { api, listWithWarnings } from "../api/client";
import { overviewQuery } from "../api/queries";
import { repeats } from "../format/finding";
import { message } from "../format/message";
import { count } from "../format/units";
import { ProtectDialog } from "../protection/ProtectDialog";
import { ProtectHostDialog } from "../protection/ProtectHostDialog";
import { Replicas, useLocalReplicas } from "../protection/Replicas";
import { RestoreDialog } from "../protection/RestoreDialog";
import { AdoptVmDialog } from "../relocate/relocateDialogs";
import { useRoleBlock } from "../shell/session";
import { ActionButton } from "../ui/ActionButton";
import { ActionItem, ActionMenu } from "../ui/ActionMenu";
import { PageTitle, Tag } from "../ui/page";
import { Loaded, Note, Warnings } from "../ui/states";
import { Attention } from "./Attention";
import { BatchResults } from "./BatchResults";
import { DeletedDisks } from "./DeletedDisks";
import { Drives, isAway } from "./Drives";
import { FirstSteps } from "./FirstSteps";
import { PoolCard } from "./PoolCard";
import { domainRows, isUnprotected, type Row } from "./rows";
import { SubjectTable } from "./SubjectTable";
import { AddVmDialog, AdoptDiskDialog, CreateDiskDialog } from "./setupDialogs";

function summary(rows: Row[]): string {
  const vms = rows.filter(({ kind }) => kind !== "disk");
  const disks = rows.length - vms.length;

  return [
    count(vms.length, "VM"),

    vms.length > 0 &&
      `${vms.filter((row) => row.newestReplica).length} with a complete replica or backup`,
    disks > 0 && `${count(disks, "disk")} without a VM`,
  ]
    .filter(Boolean)
    .join(" · ");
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
          Protect all VMs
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
  const isAdmin = !useRoleBlock("admin");
  const domains = useQuery({
    queryKey: ["unregistered"],
    enabled: isAdmin,
    queryFn: () => listWithWarnings(api.GET("/domains")),
  });
  const rows = [
    ...all.filter(
      (row) => row.kind === "vm" || !(replicas.loading || replicas.disks.has(row.name)),
    ),
    ...domainRows(domains.data?.items ?? []),
  ];
  const host = query.data?.host;
  const unprotected = rows.filter((row) => row.kind !== "disk" && isUnprotected(row)).length;
  return (
    <>
      <PageTitle
        title="Overview"
        tags={
          <>
            {host && <span className="name">Host {host}</span>}
            {unprotected > 0 && <Tag tone="warn">{count(unprotected, "VM")} not protected</Tag>}
          </>
        }
        detail={rows.length > 0 && !replicas.loading && !domains.isLoading && summary(rows)}
      >
        {query.data && <Actions hasPool={query.data.pools.length > 0} hasRows={all.length > 0} />}
      </PageTitle>
      <Loaded query={query}>
        {(overview) => (
          <>
            <Warnings
              of={overview.warnings?.filter((each) => !repeats(each, overview.attention))}
            />
            {all.length === 0 && <FirstSteps hasPool={overview.pools.length > 0} />}
            {overview.attention.length > 0 && <Attention items={overview.attention} />}
            <BatchResults />
            <Warnings
              of={domains.data?.warnings.filter((each) => !overview.warnings?.includes(each))}
            />
            {domains.error && !query.error && (
              <Note tone="warn" title="Unprotected VMs may be missing from this page">
                {message(domains.error.message)}
              </Note>
            )}
            {rows.length > 0 && <SubjectTable rows={rows} attention={overview.attention} />}
            {!isAdmin && (
              <div className="muted small">
                Only administrators see the libvirt domains that are not registered with Varve.
              </div>
            )}
            {overview.drives.length > 0 && <Drives drives={overview.drives} />}
            {overview.pools.length > 0 && (
              <div className="cards">
                {overview.pools
                  .filter(({ name }) => !isAway(name, overview.drives))
                  .map((pool) => (
                    <PoolCard key={pool.name} pool={pool} time={overview.time} />
                  ))}
              </div>
            )}
            {(replicas.disks.size > 0 || replicas.vms.error) && <Replicas />}
            <DeletedDisks />
          </>
        )}
      </Loaded>
    </>
  );
}
