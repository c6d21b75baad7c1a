// SPDX-License-Identifier: Apache-2.0
import { Table } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Link } from "wouter";
import { operationName } from "../format/operation";
import { timestamp } from "../format/units";
import { Bytes, Card, DataTable, PageTitle } from "../ui/page";
import { Empty, Loaded } from "../ui/states";
import { NightGrid } from "./NightGrid";
import { runsQuery, runUrl } from "./queries";
import { StateTag, took } from "./state";
import "./runs.css";

const HEAD = (
  <>
    <Table.Th>Started</Table.Th>
    <Table.Th>Result</Table.Th>
    <Table.Th className="number">Took</Table.Th>
    <Table.Th className="number wide-only">Read</Table.Th>
    <Table.Th className="number wide-only">Stored</Table.Th>
  </>
);

function RecentRuns() {
  return (
    <Card title="Recent runs">
      <Loaded query={useQuery(runsQuery)}>
        {(runs) =>
          runs.length === 0 ? (
            <Empty title="No runs yet">An upkeep with nothing to do is not listed.</Empty>
          ) : (
            <DataTable label="Recent runs" head={HEAD}>
              {runs.map((run) => (
                <Table.Tr key={run.id}>
                  <Table.Td>
                    <Link className="name" href={runUrl(run.id)}>
                      {timestamp(run.started)}
                    </Link>
                    <div className="muted small">
                      {operationName(run.operation)} by {run.actor}
                    </div>
                  </Table.Td>
                  <Table.Td>
                    <StateTag state={run.state} /> {run.result}
                  </Table.Td>
                  <Table.Td className="number">{took(run)}</Table.Td>
                  <Table.Td className="number wide-only">
                    <Bytes value={run.readBytes} />
                  </Table.Td>
                  <Table.Td className="number wide-only">
                    <Bytes value={run.storedBytes} />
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

export function RunsPage() {
  return (
    <>
      <PageTitle title="Runs" detail="The backups and scheduled snapshots of each night." />
      <NightGrid />
      <RecentRuns />
    </>
  );
}
