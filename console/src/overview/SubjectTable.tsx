// SPDX-License-Identifier: Apache-2.0

import { isLost, trouble } from "./verdict";
import "./overview.css";
import { Checkbox, Pagination, Table, UnstyledButton } from "@mantine/core";
import { IconArrowDown, IconArrowUp } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import type { Schemas } from "../api/client";
import { copiesQuery } from "../protection/queries";
import { matches, SearchField } from "../ui/LongList";
import { Card, DataTable } from "../ui/page";
import { useUrlState } from "../ui/state";
import { Empty } from "../ui/states";
import { isUnprotected, type Row, rowKey, rowName } from "./rows";
import { SelectionBar } from "./SelectionBar";
import { SubjectRow } from "./SubjectRow";

type Column = { id: string; label: string; className?: string; key: (row: Row) => string | number };

const PAGE = 25;
const NEVER = Number.MAX_SAFE_INTEGER;
const COLLATOR = new Intl.Collator("en", { numeric: true });
const COLUMNS: Column[] = [
  { id: "name", label: "Name", key: rowName },
  { id: "state", label: "State", className: "wide-only", key: (row) => row.status ?? "" },
  {
    id: "snapshot",
    label: "Newest snapshot",
    className: "wide-only",
    key: (row) => row.newestSnapshot?.ageSeconds ?? NEVER,
  },
  {
    id: "replica",
    label: "Replicas and backups",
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
    label: "Used by snapshots",
    className: "number wide-only",
    key: (row) => row.snapshotBytes ?? 0,
  },
];

function compare(a: string | number, b: string | number): number {
  return typeof a === "number" && typeof b === "number" ? a - b : COLLATOR.compare(`${a}`, `${b}`);
}

const identity = (row: Row) => `${rowKey(row)} ${row.id}`;

type Props = { rows: Row[]; attention: Schemas["AttentionItem"][] };

export function SubjectTable({ rows, attention }: Props) {
  const copies = useQuery(copiesQuery).data?.copies;
  const [selection, setSelection] = useState<ReadonlySet<string>>(new Set());
  const isSelected = (row: Row) => selection.has(identity(row));
  function select(some: Row[], selected: boolean) {
    const next = new Set(selection);
    for (const row of some) next[selected ? "add" : "delete"](identity(row));
    setSelection(next);
  }
  const [params, change] = useUrlState();
  const search = params.get("search") ?? "";
  const sort = params.get("sort") ?? "";
  const descending = sort.startsWith("-");
  const column = COLUMNS.find((each) => each.id === sort.replace("-", ""));
  const onlyUnprotected = params.has("unprotected");
  const rank = (row: Row) =>
    [
      isLost(row, attention),
      trouble(row, attention),
      isUnprotected(row),
      row.kind === "vm",
      true,
    ].findIndex(Boolean);
  const found = rows
    .filter((row) => !onlyUnprotected || isUnprotected(row))
    .filter((row) =>
      matches(
        [rowName(row), row.status, row.host, ...row.disks, ...row.protection.to].join(" "),
        search,
      ),
    )
    .sort((a, b) => rank(a) - rank(b) || compare(rowName(a), rowName(b)));
  if (column) found.sort((a, b) => compare(column.key(a), column.key(b)) * (descending ? -1 : 1));
  const pages = Math.ceil(found.length / PAGE);
  const page = Math.max(1, Math.min(pages, Number(params.get("page")) || 1));
  const Arrow = descending ? IconArrowDown : IconArrowUp;

  const headings = COLUMNS.map((each) => (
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
  const all = found.every(isSelected);
  const head = (
    <>
      <Table.Th w={32} pr={0}>
        <Checkbox
          size="xs"
          aria-label={`Select all ${found.length}`}
          checked={all}
          indeterminate={!all && found.some(isSelected)}
          onChange={() => select(found, !all)}
        />
      </Table.Th>
      {headings}
    </>
  );
  const filters = (
    <>
      <Checkbox
        label="Only unprotected VMs"
        checked={onlyUnprotected}
        onChange={(event) => change({ unprotected: event.target.checked ? "1" : "", page: "" })}
      />
      <SearchField
        label="Search VMs and disks"
        value={search}
        onChange={(search) => change({ search, page: "" })}
      />
    </>
  );
  return (
    <Card title="VMs and disks" actions={filters}>
      {found.length === 0 ? (
        <Empty title={search ? "Nothing matches this search" : "No unprotected VMs"}>
          {search && "Search by name, disk, state or destination."}
        </Empty>
      ) : (
        <DataTable label="VMs and disks" head={head}>
          {found.slice((page - 1) * PAGE, page * PAGE).map((row) => (
            <SubjectRow
              key={rowKey(row)}
              row={row}
              copies={copies}
              trouble={trouble(row, attention)}
              selected={isSelected(row)}
              onSelect={(selected) => select([row], selected)}
            />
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
      <SelectionBar rows={rows.filter(isSelected)} onClear={() => setSelection(new Set())} />
    </Card>
  );
}
