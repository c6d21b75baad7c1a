// SPDX-License-Identifier: Apache-2.0
import { Table } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Link } from "wouter";
import { diskUrl, vmUrl } from "../api/address";
import type { Schemas } from "../api/client";
import { ActionButton } from "../ui/ActionButton";
import { Card, DataTable, Tag } from "../ui/page";
import { Empty, Loaded } from "../ui/states";
import { MigrateDialog } from "./MigrateDialog";
import { ownersQuery } from "./queries";

function OwnerRow({ owned: { disk, vm, host, alive, target } }: { owned: Schemas["OwnedDisk"] }) {
  return (
    <Table.Tr>
      <Table.Td>
        <Link className="name" href={diskUrl(disk)}>
          {disk}
        </Link>
      </Table.Td>
      <Table.Td>{vm && <Link href={vmUrl(vm)}>{vm}</Link>}</Table.Td>
      <Table.Td>
        {host} {!alive && <Tag tone="bad">unreachable</Tag>}{" "}
        {target && <Tag tone="info">moving to {target}</Tag>}
      </Table.Td>
      <Table.Td className="number">
        {vm && alive && !target && (
          <ActionButton dialog={<MigrateDialog vm={vm} from={host} />}>Migrate</ActionButton>
        )}
      </Table.Td>
    </Table.Tr>
  );
}

export function Owners() {
  const head = (
    <>
      <Table.Th>Disk</Table.Th>
      <Table.Th>VM</Table.Th>
      <Table.Th>Owner</Table.Th>
      <Table.Th className="number">Action</Table.Th>
    </>
  );
  return (
    <Card title="Disks in use">
      <Loaded query={useQuery(ownersQuery)}>
        {(disks) =>
          disks.length === 0 ? (
            <Empty title="No disk of a shared pool is in use">
              A host owns a disk while it serves it, or runs its VM.
            </Empty>
          ) : (
            <DataTable label="Disks in use" head={head}>
              {disks.map((each) => (
                <OwnerRow key={each.disk} owned={each} />
              ))}
            </DataTable>
          )
        }
      </Loaded>
    </Card>
  );
}
