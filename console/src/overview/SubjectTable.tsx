// SPDX-License-Identifier: Apache-2.0

import { Group, Pagination, Table, TextInput, UnstyledButton } from "@mantine/core";
import {
  IconArrowDown,
  IconArrowUp,
  IconDatabase,
  IconDeviceDesktop,
  IconSearch,
} from "@tabler/icons-react";
import { Link } from "wouter";
import { diskUrl, vmUrl } from "../api/address";
import type { Schemas } from "../api/client";
import { BootTestTag } from "../protection/BootTests";
import { ConsistencyTag, StatusTag } from "../subject/tags";
import { Bytes, Card, DataTable, Tag, Time } from "../ui/page";
import { useUrlState } from "../ui/state";
import { Empty } from "../ui/states";

type Row = Schemas["OverviewRow"];
type Column = { id: string; label: string; className?: string; key: (row: Row) => string | number };

const PAGE = 50;
const NEVER = Number.MAX_SAFE_INTEGER;
const COLLATOR = new Intl.Collator("en", { numeric: true });
const COLUMNS: Column[] = [
  { id: "name", label: "Name", key: (row) => row.name },
  { id: "state", label: "State", className: "wide-only", key: (row) => row.status ?? "" },
  {
    id: "snapshot",
    label: "Newest snapshot",
    key: (row) => row.newestSnapshot?.ageSeconds ?? NEVER,
  },
  {
    id: "replica",
    label: "Newest replica",
    className: "wide-only",
    key: (row) => row.newestReplica?.ageSeconds ?? NEVER,
  },
  {
    id: "boot",
    label: "Boot test",
    className: "wide-only",
    key: (row) => (row.bootTest ? -Date.parse(row.bootTest.time) : NEVER),
  },
  { id: "count", label: "Snapshots", className: "number wide-only", key: (row) => row.snapshots },
  {
    id: "space",
    label: "Held by snapshots",
    className: "number wide-only",
    key: (row) => row.snapshotBytes ?? 0,
  },
];

function compare(a: string | number, b: string | number): number {
  return typeof a === "number" && typeof b === "number" ? a - b : COLLATOR.compare(`${a}`, `${b}`);
}

function SubjectRow({ row }: { row: Row }) {
  const { newestSnapshot: snapshot, newestReplica: replica, bootTest, protection } = row;
  const Icon = row.kind === "vm" ? IconDeviceDesktop : IconDatabase;
  const state = row.problem ? (
    <Tag tone="bad">problem</Tag>
  ) : row.status ? (
    <StatusTag status={row.status} />
  ) : (
    <Tag>no VM</Tag>
  );
  return (
    <Table.Tr>
      <Table.Td>
        <Group gap="sm" wrap="nowrap">
          <Icon size={20} stroke={1.6} className="muted wide-only" aria-hidden />
          <div>
            <Link className="name" href={row.kind === "vm" ? vmUrl(row.name) : diskUrl(row.name)}>
              {row.name}
            </Link>
            {row.kind === "vm" && (
              <div className="muted small wide-only">{row.disks.join(", ")}</div>
            )}
            <div className="narrow-only">{state}</div>
          </div>
        </Group>
      </Table.Td>
      <Table.Td className="wide-only">
        {state}
        {row.host && <div className="muted small">on {row.host}</div>}
      </Table.Td>
      <Table.Td>
        {snapshot ? (
          <>
            <Time value={snapshot.created} /> <ConsistencyTag consistency={snapshot.consistency} />
          </>
        ) : (
          <span className="muted">none</span>
        )}
        <div className="muted small">
          {protection.keep ? `keeps ${protection.keep}` : "no schedule"}
        </div>
      </Table.Td>
      <Table.Td className="wide-only">
        {replica ? (
          <>
            <Time value={replica.snapshotCreated ?? replica.updated} />{" "}
            {replica.behind > 0 && <Tag tone="warn">{replica.behind} behind</Tag>}
            <div className="muted small">{replica.to}</div>
          </>
        ) : (
          <span className="muted">none</span>
        )}
      </Table.Td>
      <Table.Td className="wide-only">
        {bootTest ? (
          <>
            <Time value={bootTest.time} /> <BootTestTag passed={bootTest.passed} />
          </>
        ) : (
          <span className="muted">{row.kind === "vm" ? "none" : "–"}</span>
        )}
        {protection.testBoot && <div className="muted small">every {protection.testBoot}</div>}
      </Table.Td>
      <Table.Td className="number wide-only">{row.snapshots.toLocaleString("en")}</Table.Td>
      <Table.Td className="number wide-only">
        <Bytes value={row.snapshotBytes} />
      </Table.Td>
    </Table.Tr>
  );
}

export function SubjectTable({ rows }: { rows: Row[] }) {
  const [params, change] = useUrlState();
  const search = params.get("search") ?? "";
  const sort = params.get("sort") ?? "";
  const descending = sort.startsWith("-");
  const column = COLUMNS.find((each) => each.id === sort.replace("-", ""));
  const needle = search.trim().toLowerCase();
  const found = rows.filter((row) =>
    [row.name, row.status, row.host, ...row.disks].join(" ").toLowerCase().includes(needle),
  );
  if (column) found.sort((a, b) => compare(column.key(a), column.key(b)) * (descending ? -1 : 1));
  const pages = Math.ceil(found.length / PAGE);
  const page = Math.max(1, Math.min(pages, Number(params.get("page")) || 1));
  const Arrow = descending ? IconArrowDown : IconArrowUp;

  const head = COLUMNS.map((each) => (
    <Table.Th
      key={each.id}
      className={each.className}
      aria-sort={each !== column ? undefined : descending ? "descending" : "ascending"}
    >
      <UnstyledButton
        fz="inherit"
        onClick={() => change({ sort: sort === each.id ? `-${each.id}` : each.id, page: "" })}
      >
        {each.label} {each === column && <Arrow size={12} aria-hidden />}
      </UnstyledButton>
    </Table.Th>
  ));
  const field = (
    <TextInput
      type="search"
      aria-label="Search VMs and disks"
      placeholder="Search"
      leftSection={<IconSearch size={16} />}
      value={search}
      onChange={(event) => change({ search: event.target.value, page: "" })}
    />
  );
  return (
    <Card title="VMs and disks" actions={field}>
      {found.length === 0 ? (
        <Empty title="Nothing matches this search">Search by name, disk or state.</Empty>
      ) : (
        <DataTable label="VMs and disks" head={head}>
          {found.slice((page - 1) * PAGE, page * PAGE).map((row) => (
            <SubjectRow key={`${row.kind} ${row.name}`} row={row} />
          ))}
        </DataTable>
      )}
      {pages > 1 && (
        <Pagination
          className="padded"
          size="sm"
          total={pages}
          value={page}
          withControls={false}
          onChange={(next) => change({ page: `${next}` }, "push")}
        />
      )}
    </Card>
  );
}
