// SPDX-License-Identifier: Apache-2.0
import { Button, Table } from "@mantine/core";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { message } from "../format/message";
import { operationName } from "../format/operation";
import { timestamp } from "../format/units";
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

/** The last record of each request, newest first. */
function latest(records: Entry[]): Entry[] {
  return [...new Map(records.map((record) => [record.requestId, record])).values()].sort(
    (a, b) => b.id - a.id,
  );
}

export function AuditLog() {
  const [params, change] = useUrlState();
  const before = Number(params.get("before")) || undefined;
  const query = useQuery({
    queryKey: ["audit", before],
    placeholderData: keepPreviousData,
    queryFn: async () =>
      (await result(api.GET("/audit", { params: { query: { before, limit: PAGE } } }))).records,
  });
  const paging = (
    <>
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
    <Card title="Audit log" actions={paging}>
      <Loaded query={query}>
        {(records) =>
          records.length === 0 ? (
            <Empty title="Nothing has happened yet">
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
                    {operationName(record.operation)} <span className="name">{record.subject}</span>
                    <div className="muted small narrow-only">
                      {timestamp(record.time)}, {record.actor}
                    </div>
                    {record.problem && (
                      <div className="muted small grow">{message(record.problem.detail)}</div>
                    )}
                  </Table.Td>
                  <Table.Td className="wide-only">
                    {record.actor}{" "}
                    {record.channel !== "schedule" && (
                      <span className="muted small">via {record.channel}</span>
                    )}
                  </Table.Td>
                  <Table.Td w={110}>
                    {record.problem?.code === "cancelled" ? (
                      <Tag tone="warn">cancelled</Tag>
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
