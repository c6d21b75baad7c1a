// SPDX-License-Identifier: Apache-2.0
import { Checkbox, Table } from "@mantine/core";
import { Link } from "wouter";
import { diskUrl, vmUrl } from "../api/address";
import type { Schemas } from "../api/client";
import { diskName } from "../format/place";
import { interval, ownRetention } from "../format/policy";
import { BootTestTag } from "../protection/BootTests";
import { Destinations } from "../protection/Destinations";
import { FirstSnapshotDialog } from "../relocate/FirstSnapshotDialog";
import { ConsistencyTag, StatusTag } from "../subject/tags";
import { ActionButton } from "../ui/ActionButton";
import { Bytes, Tag, Time } from "../ui/page";
import { exposure, isUnprotected, type Row, rowName } from "./rows";

type Props = {
  row: Row;
  copies: Schemas["Replica"][] | undefined;
  /** The title of its most urgent problem. */
  trouble: string | undefined;
  selected: boolean;
  onSelect: (selected: boolean) => void;
};

export function SubjectRow({ row, copies, trouble, selected, onSelect }: Props) {
  const { kind, newestSnapshot: snapshot, bootTest, protection } = row;
  const unprotected = isUnprotected(row);
  const state = row.status ? (
    <StatusTag status={row.status} />
  ) : (
    <Tag>{kind === "disk" ? "disk without VM" : "only in libvirt"}</Tag>
  );
  const destinations = <Destinations row={row} copies={copies} />;
  return (
    <Table.Tr data-mark={trouble ? "trouble" : unprotected ? "unprotected" : undefined}>
      <Table.Td pr={0}>
        <Checkbox
          size="xs"
          aria-label={`Select ${rowName(row)}`}
          checked={selected}
          onChange={(event) => onSelect(event.target.checked)}
        />
      </Table.Td>
      <Table.Td>
        {kind === "domain" ? (
          <span className="name" title={row.name}>
            {rowName(row)}
          </span>
        ) : (
          <Link className="name" href={kind === "vm" ? vmUrl(row.name) : diskUrl(row.name)}>
            {row.name}
          </Link>
        )}{" "}
        {trouble ? (
          <Tag tone="bad">{trouble}</Tag>
        ) : (
          unprotected && <Tag tone="warn">not protected</Tag>
        )}
        {row.excepted && <Tag>left out</Tag>}
        {!trouble && exposure(row) && <Tag tone="warn">{exposure(row)}</Tag>}
        {kind === "vm" && (
          <div className="muted small wide-only">{row.disks.map(diskName).join(", ")}</div>
        )}
        <div className="narrow-only">
          {state}{" "}
          <span className="muted small">
            {snapshot ? (
              <>
                snapshot <Time value={snapshot.created} />
              </>
            ) : (
              "no snapshot"
            )}
          </span>
          {copies?.some(({ disk }) => row.disks.includes(disk)) && destinations}
        </div>
      </Table.Td>
      <Table.Td className="wide-only">
        {state}
        {row.host && <div className="muted small">on {row.host}</div>}
      </Table.Td>
      <Table.Td className="wide-only">
        {snapshot ? (
          <>
            <Time value={snapshot.created} /> <ConsistencyTag consistency={snapshot.consistency} />
          </>
        ) : kind === "domain" ? (
          <ActionButton needs="admin" dialog={<FirstSnapshotDialog given={row.name} />}>
            Take the first
          </ActionButton>
        ) : (
          <span className="muted">none</span>
        )}
        {protection.keep && (
          <div className="muted small">
            {ownRetention(protection, row.snapshots === 0 && !!row.newestSnapshot)}
          </div>
        )}
      </Table.Td>
      <Table.Td className="wide-only">{destinations}</Table.Td>
      <Table.Td className="wide-only">
        {bootTest ? (
          <>
            <Time value={bootTest.time} /> <BootTestTag passed={bootTest.passed} />
          </>
        ) : (
          <span className="muted">{kind === "disk" ? "–" : "none"}</span>
        )}
        {protection.testBoot && (
          <div className="muted small">every {interval(protection.testBoot)}</div>
        )}
      </Table.Td>
      <Table.Td className="number wide-only">{row.snapshots.toLocaleString("en")}</Table.Td>
      <Table.Td className="number wide-only">
        <Bytes value={row.snapshotBytes} />
      </Table.Td>
    </Table.Tr>
  );
}
