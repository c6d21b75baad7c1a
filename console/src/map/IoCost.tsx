// SPDX-License-Identifier: Apache-2.0
import { Table } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { diskPath } from "../api/address";
import { api, result, type Schemas } from "../api/client";
import { size } from "../format/units";
import { ActionButton } from "../ui/ActionButton";
import { Card, DataTable, Meter } from "../ui/page";
import { Empty, ErrorNote } from "../ui/states";

const PHASES: [Schemas["ProbePhase"], string][] = [
  ["new-data", "New data, no snapshot"],
  ["change-in-place", "Overwrite, no snapshot"],
  ["first-change-after-snapshot", "First overwrite after a snapshot"],
  ["second-change-after-snapshot", "Second overwrite"],
  ["new-data-after-snapshot", "New data after a snapshot"],
];

function Costs({ probe }: { probe: Schemas["IoProbe"] }) {
  const rows = probe.rows.filter((row) => row.flushEach);
  const bytes = ({ io }: Schemas["ProbeRow"]) =>
    (io.host.readBytes + io.host.writeBytes) / probe.writes;
  const most = Math.max(...rows.map(bytes));
  const head = (
    <>
      <Table.Th>Host I/O for one flushed write of {size(probe.writeSize)}</Table.Th>
      <Table.Th>Redirect-on-write (storage)</Table.Th>
      <Table.Th>Copy-on-write (compute)</Table.Th>
    </>
  );
  return (
    <DataTable label="Measured cost of a write" head={head}>
      {PHASES.map(([phase, label]) => (
        <Table.Tr key={phase}>
          <Table.Td>{label}</Table.Td>
          {["storage", "compute"].map((kind) => {
            const row = rows.find((each) => each.phase === phase && each.snapshotKind === kind);
            return (
              <Table.Td key={kind}>
                {row && (
                  <>
                    <Meter
                      total={most}
                      parts={[[kind === "storage" ? "data" : "held", bytes(row)]]}
                    />
                    <span className="small">
                      {size(bytes(row))}, {(row.io.host.flushes / probe.writes).toFixed(1)} flushes
                    </span>
                  </>
                )}
              </Table.Td>
            );
          })}
        </Table.Tr>
      ))}
    </DataTable>
  );
}

export function IoCost({ disk }: { disk: string }) {
  const probe = useMutation({
    mutationFn: () =>
      result(
        api.POST("/pools/{pool}/disks/{disk}/io/probe", {
          params: { path: diskPath(disk) },
          body: {},
        }),
      ),
  });
  const measure = (
    <ActionButton loading={probe.isPending} onClick={() => probe.mutate()}>
      Measure
    </ActionButton>
  );
  return (
    <Card title="What a write costs" actions={measure}>
      {probe.error && (
        <div className="padded">
          <ErrorNote error={probe.error} />
        </div>
      )}
      {probe.data ? (
        <Costs probe={probe.data} />
      ) : (
        <Empty title="Not measured yet">
          The measurement writes to scratch images in this pool, and leaves the disk alone.
        </Empty>
      )}
    </Card>
  );
}
