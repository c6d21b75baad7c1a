// SPDX-License-Identifier: Apache-2.0

import { Menu } from "@mantine/core";
import { IconPlus } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { overviewQuery } from "../api/queries";
import { clusterQuery } from "../cluster/queries";
import { hasDamagedDisk } from "../format/finding";
import { message } from "../format/message";
import { count } from "../format/units";
import { BackUpHostDialog } from "../host/BackUpHostDialog";
import { RuleCard } from "../host/RuleCard";
import { values } from "../host/rule";
import { ProtectDialog } from "../protection/ProtectDialog";
import { Replicas, useLocalReplicas } from "../protection/Replicas";
import { RestoreDialog } from "../protection/RestoreDialog";
import { FirstSnapshotDialog } from "../relocate/FirstSnapshotDialog";
import { AdoptVmDialog } from "../relocate/relocateDialogs";
import { useRoleBlock } from "../shell/session";
import { ActionButton } from "../ui/ActionButton";
import { ActionItem, ActionMenu } from "../ui/ActionMenu";
import { Details } from "../ui/Details";
import { Card, PageTitle } from "../ui/page";
import { Loaded, Note, Warnings } from "../ui/states";
import { Attention } from "./Attention";
import { BatchResults } from "./BatchResults";
import { DeletedDisks } from "./DeletedDisks";
import { DriveRows, isAway } from "./Drives";
import { FirstSteps } from "./FirstSteps";
import { useHostState } from "./hostState";
import { PoolCard } from "./PoolCard";
import type { Row } from "./rows";
import { SubjectTable } from "./SubjectTable";
import { AddVmDialog, AdoptDiskDialog, CreateDiskDialog } from "./setupDialogs";
import { VerdictBanner } from "./VerdictBanner";

function summary(rows: Row[]): string {
  const vms = rows.filter(({ kind }) => kind !== "disk");
  const disks = rows.length - vms.length;

  return [
    count(vms.length, "VM"),

    rows.some((row) => row.excepted) &&
      `${rows.filter((row) => row.excepted).length} left out of the backups`,
    disks > 0 && `${count(disks, "disk")} without a VM`,
  ]
    .filter(Boolean)
    .join(" · ");
}

function Actions({
  hasPool,
  hasRows,
  offersRule,
}: {
  hasPool: boolean;
  hasRows: boolean;
  offersRule: boolean;
}) {
  const blocked = !hasPool && "Create a pool first.";
  return (
    <>
      {hasRows && offersRule && (
        <ActionButton size="sm" variant="filled" needs="admin" dialog={<BackUpHostDialog />}>
          Back up this host
        </ActionButton>
      )}
      {hasRows && (
        <ActionButton
          size="sm"
          needs="admin"
          leftSection={<IconPlus size={16} />}
          dialog={<ProtectDialog />}
        >
          Protect a VM
        </ActionButton>
      )}
      <ActionMenu size="sm" label="More ways to add a VM or disk">
        <ActionItem needs="admin" dialog={<FirstSnapshotDialog />}>
          Snapshot or clone a libvirt VM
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
  const { domains, rules, complete, ...state } = useHostState(query.data);
  const rows = state.rows.filter(
    (row) => row.kind !== "disk" || !(replicas.loading || replicas.disks.has(row.name)),
  );
  const vmDisks = new Set(all.flatMap((row) => (row.kind === "vm" ? row.disks : [])));
  const hasReplicas = [...replicas.disks].some((disk) => !vmDisks.has(disk));
  const host = query.data?.host;
  const inCluster = Boolean(useQuery({ ...clusterQuery, refetchInterval: false }).data?.id);
  const isEmpty = all.length === 0 && !rules.data?.length;
  const otherDrives = (query.data?.drives ?? []).filter(
    ({ destination }) => !rules.data?.some((rule) => values(rule, "to").includes(destination)),
  );
  return (
    <>
      <PageTitle
        title="Overview"
        tags={host && <span className="name">Host {host}</span>}
        detail={rows.length > 0 && !replicas.loading && complete && summary(rows)}
      >
        {query.data && (
          <Actions
            hasPool={query.data.pools.length > 0}
            hasRows={!isEmpty}
            offersRule={rules.data?.length === 0 && !inCluster}
          />
        )}
      </PageTitle>
      <Loaded query={query}>
        {(overview) => (
          <>
            {overview.verdict && (rows.length > 0 || overview.verdict.level === "problem") && (
              <VerdictBanner verdict={overview.verdict} />
            )}
            {hasDamagedDisk(overview.attention) && overview.warnings?.length ? (
              <Details label="Warnings">
                <Warnings of={overview.warnings} />
              </Details>
            ) : (
              <Warnings of={overview.warnings} />
            )}
            {isEmpty && <FirstSteps inCluster={inCluster} hasPool={overview.pools.length > 0} />}
            {overview.attention.length > 0 && <Attention items={overview.attention} />}
            {rules.error && !query.error && (
              <Note tone="warn" title="The backup rule cannot be read">
                {message(rules.error.message)}
              </Note>
            )}
            {rules.data?.map((rule) => (
              <RuleCard key={rule.libvirt} rule={rule} overview={overview} />
            ))}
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
            {otherDrives.length > 0 && (
              <Card title="Backup drives">
                <ul className="rows">
                  <DriveRows drives={otherDrives} />
                </ul>
              </Card>
            )}
            {overview.pools.length > 0 && (
              <div className="cards">
                {overview.pools
                  .filter(({ name }) => !isAway(name, overview.drives))
                  .map((pool) => (
                    <PoolCard key={pool.name} pool={pool} time={overview.time} />
                  ))}
              </div>
            )}
            {(hasReplicas || replicas.vms.error) && <Replicas />}
            <DeletedDisks />
          </>
        )}
      </Loaded>
    </>
  );
}
