// SPDX-License-Identifier: Apache-2.0

import { Button, Checkbox, NativeSelect, Table } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { STATIC } from "../api/queries";
import { message } from "../format/message";
import { operationName } from "../format/operation";
import { timestamp } from "../format/units";
import { Brief } from "../ui/Details";
import { SearchField } from "../ui/LongList";
import { Card, DataTable, Tag, type Tone } from "../ui/page";
import { useUrlState } from "../ui/state";
import { Empty, Loaded } from "../ui/states";

type Entry = Schemas["AuditRecord"];

const PAGE = 100;
const TONES: Record<Entry["outcome"], Tone> = {
  started: "info",
  succeeded: "good",
  failed: "bad",
  denied: "warn",
};

const CHANNELS: Record<string, string> = {
  command: "command line",
  socket: "local API",
  network: "API token",
};
const SETTLE_MILLIS = 300;
/** Offered as filters even if the current page has none of them. */
const MAIN_OPERATIONS = [
  "createBackups",
  "createSnapshot",
  "createToken",
  "deleteBackup",
  "deleteDisk",
  "deleteSnapshot",
  "deleteSnapshots",
  "deleteVm",
  "deleteVmSnapshot",
  "downloadFiles",
  "protectVm",
  "restoreHost",
  "restoreVm",
  "revertDisk",
  "revertVm",
  "sendDisks",
  "snapshotVm",
  "unprotectVm",
  "verifyVm",
];

/** A transfer to a repository. */
const isBackup = ({ operation, actor, request }: Entry) =>
  operation === "sendDisks" && `${actor} ${JSON.stringify(request)}`.includes("repo::");

/** The last record of each request, newest first. */
function latest(records: Entry[]): Entry[] {
  return [...new Map(records.map((record) => [record.requestId, record])).values()].sort(
    (a, b) => b.id - a.id,
  );
}

export function AuditLog() {
  const [params, change] = useUrlState();
  const before = Number(params.get("before")) || undefined;
  const typed = params.get("search") ?? "";
  const [search] = useDebouncedValue(typed.trim() || undefined, SETTLE_MILLIS);
  const operation = params.get("operation") ?? undefined;
  const failed = params.has("failed");
  const filtered = Boolean(search || operation || failed);
  const selection = { before, search, operation, failed, limit: PAGE };
  const query = useQuery({
    queryKey: ["audit", selection],
    // A filter may read the whole log, so it is not repeated for each event.
    ...(filtered && { ...STATIC, gcTime: 0 }),
    placeholderData: keepPreviousData,
    queryFn: async () =>
      (await result(api.GET("/audit", { params: { query: selection } }))).records,
  });
  const operations = [
    ...new Set([
      ...MAIN_OPERATIONS,
      ...params.getAll("operation"),
      ...(query.data ?? []).map((each) => each.operation),
    ]),
  ]
    .map((value) => ({ value, label: operationName(value) }))
    .sort((a, b) => a.label.localeCompare(b.label));
  const controls = (
    <>
      <Checkbox
        label="Only failed or denied"
        checked={failed}
        onChange={(event) => change({ failed: event.target.checked ? "1" : "", before: "" })}
      />
      <NativeSelect
        aria-label="Operation"
        data={[{ value: "", label: "All operations" }, ...operations]}
        value={operation ?? ""}
        onChange={(event) => change({ operation: event.target.value, before: "" })}
      />
      <SearchField
        label="Search by VM, disk or user"
        value={typed}
        onChange={(search) => change({ search, before: "" })}
      />
      {filtered && (
        <Button variant="default" size="xs" onClick={() => query.refetch()}>
          Refresh
        </Button>
      )}
      {before && (
        <Button variant="default" size="xs" onClick={() => change({ before: "" }, "push")}>
          Newest
        </Button>
      )}
      {query.data?.length === PAGE && (
        <Button
          variant="default"
          size="xs"
          onClick={() => change({ before: `${query.data?.[0]?.id}` }, "push")}
        >
          Older
        </Button>
      )}
    </>
  );
  const head = (
    <>
      <Table.Th className="wide-only">Time</Table.Th>
      <Table.Th>Operation</Table.Th>
      <Table.Th className="wide-only">By</Table.Th>
      <Table.Th>Result</Table.Th>
    </>
  );
  return (
    <Card title="Audit log" actions={controls}>
      <Loaded query={query}>
        {(records) =>
          records.length === 0 ? (
            <Empty
              title={filtered ? "No record matches these filters" : "Nothing has happened yet"}
            >
              Changes from the console, the command line and schedules appear here.
            </Empty>
          ) : (
            <DataTable label="Audit log" head={head}>
              {latest(records).map((record) => (
                <Table.Tr key={record.id}>
                  <Table.Td className="wide-only muted" w={160}>
                    <time dateTime={record.time}>{timestamp(record.time)}</time>
                  </Table.Td>
                  <Table.Td>
                    {operationName(isBackup(record) ? "createBackups" : record.operation)}{" "}
                    <span className="name">{record.subject.replace("repo::", "repository ")}</span>
                    <div className="muted small narrow-only">
                      {timestamp(record.time)}, {record.actor}
                    </div>
                    {record.problem && (
                      <div className="muted small grow">
                        <Brief>{message(record.problem.detail)}</Brief>
                      </div>
                    )}
                    {record.warnings?.map((text) => (
                      <div key={text} className="muted small grow">
                        <Brief>{message(text)}</Brief>
                      </div>
                    ))}
                  </Table.Td>
                  <Table.Td className="wide-only">
                    {" "}
                    {record.actor.replace("repo::", "repository ")}{" "}
                    {record.channel !== "schedule" && (
                      <span className="muted small">
                        via {CHANNELS[record.channel] ?? record.channel}
                      </span>
                    )}
                  </Table.Td>
                  <Table.Td w={110}>
                    {record.problem?.code === "cancelled" ? (
                      <Tag tone="warn">cancelled</Tag>
                    ) : record.outcome === "succeeded" && record.warnings?.length ? (
                      <Tag tone="warn">succeeded with warnings</Tag>
                    ) : (
                      <Tag tone={TONES[record.outcome]}>{record.outcome}</Tag>
                    )}
                  </Table.Td>
                </Table.Tr>
              ))}
            </DataTable>
          )
        }
      </Loaded>
    </Card>
  );
}
