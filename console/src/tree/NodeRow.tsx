// SPDX-License-Identifier: Apache-2.0
import { Checkbox, UnstyledButton } from "@mantine/core";
import { IconLock } from "@tabler/icons-react";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { diskUrl } from "../api/address";
import type { Schemas } from "../api/client";
import { span, stateTime, timestamp } from "../format/units";
import { type Subject, vmSnapshotOf } from "../subject/subject";
import { ConsistencyTag } from "../subject/tags";
import { type Part, undeleteSnapshots } from "../subject/undo";
import { ActionButton } from "../ui/ActionButton";
import { perform } from "../ui/notices";
import { Bytes, Tag, Time } from "../ui/page";
import type { Marker } from "./Lanes";

export type Node = Schemas["SnapshotNode"];

export type SnapshotNode = Node & { name: string; snapshotId: string };

export function isOwnSnapshot(node: Node, { disk }: Subject): node is SnapshotNode {
  return (
    node.role === "snapshot" && node.disk === disk && node.name !== null && node.snapshotId !== null
  );
}

export function markerOf(node: Node): Marker {
  if (node.role === "active") return node.youAreHere ? "here" : "disk";
  return node.role === "snapshot" ? "snapshot" : "gone";
}

type Props = {
  node: Node;
  subject: Subject;
  lanes: ReactNode;
  selected: boolean;
  /** Who took the snapshot, if the audit log still knows. */
  author: string | undefined;
  /** The deleted snapshots that an undo on this row recovers. */
  recoverable: Part[];
  onSelect: (how: "only" | "toggle" | "range") => void;
};

function Heading({ node, subject, onSelect }: Props) {
  if (node.youAreHere && subject.vm?.mirrored) return <span className="name">Mirror</span>;
  if (node.youAreHere) {
    return (
      <>
        <span className="name">Current state</span>
        <Tag tone="good">you are here</Tag>
      </>
    );
  }
  if (node.role === "deleted" || node.role === "retired") {
    return (
      <>
        {node.recoverable ? (
          <s className="muted">{node.recoverable.name}</s>
        ) : (
          <span className="muted">Former snapshot</span>
        )}
        <Tag>deleted</Tag>
      </>
    );
  }
  if (!isOwnSnapshot(node, subject)) {
    return (
      <Link className="name" href={diskUrl(node.disk)}>
        {node.name ? `${node.disk}@${node.name}` : node.disk}
      </Link>
    );
  }
  return (
    <>
      {/* The checkbox is the row's stop for the keyboard. */}
      <UnstyledButton
        className="name"
        fz="inherit"
        tabIndex={-1}
        onClick={(event) => onSelect(event.shiftKey ? "range" : "only")}
      >
        {node.name}
      </UnstyledButton>
      <ConsistencyTag consistency={vmSnapshotOf(subject, node)?.reached} />
      {node.kind === "compute" && <Tag>compute</Tag>}
      {node.hold && (
        <Tag tone="warn">
          <IconLock size={12} aria-hidden /> held
        </Tag>
      )}
      {node.remark?.expires && (
        <Tag>
          expires <Time value={node.remark.expires} />
        </Tag>
      )}
      {node.written && <Tag tone="bad">modified by another program</Tag>}
    </>
  );
}

export function origin(node: Node, author: string | undefined): string | undefined {
  if (node.remark?.scheduled) return "by its schedule";
  return node.automatic ? "for a clone" : author && `by ${author}`;
}

function detail({ node, subject, author }: Props): string {
  if (node.youAreHere && subject.vm?.mirrored) return "Gets the VM's changes at the next snapshot";
  if (node.recoverable)
    return `Can be recovered for ${span(Date.parse(node.recoverable.until) - Date.now())}`;
  if (node.role === "active")
    return node.youAreHere
      ? `Changes since ${timestamp(node.created)}`
      : "A disk that shares this data";
  if (node.role !== "snapshot")
    return node.children > 1
      ? "Its data stays while several snapshots or clones need it"
      : "Waiting to be merged or removed";
  const taken = [stateTime(node.created), origin(node, author)].filter(Boolean).join(" ");
  return node.remark?.description ? `${taken} · ${node.remark.description}` : taken;
}

function freedIfDeleted({ node, subject }: Props): number | undefined {
  const layers = node.account?.freedIfDeletedBytes;
  if (layers === null || layers === undefined) return undefined;
  // The memory of a compute snapshot is inside its image.
  const memory = node.kind === "compute" ? 0 : vmSnapshotOf(subject, node)?.memoryBytes;
  return layers + (memory ?? 0);
}

export function NodeRow(props: Props) {
  const { node, subject, recoverable, onSelect } = props;
  const own = isOwnSnapshot(node, subject);
  return (
    <li aria-current={node.youAreHere || undefined}>
      <div className="pick">
        {own && (
          <Checkbox
            size="xs"
            aria-label={`Select ${node.name}`}
            checked={props.selected}
            onChange={({ nativeEvent }) =>
              onSelect(
                nativeEvent instanceof MouseEvent && nativeEvent.shiftKey ? "range" : "toggle",
              )
            }
          />
        )}
      </div>
      {props.lanes}
      <div className="grow">
        <div>
          <Heading {...props} />
        </div>
        <div className="muted small">{detail(props)}</div>
      </div>
      <div className="amount muted wide-only">
        <Bytes value={node.space.allocatedBytes} />
      </div>
      <div className="amount">
        {recoverable.length > 0 ? (
          <ActionButton
            size="compact-xs"
            aria-label={`Undo the delete of ${node.recoverable?.name}`}
            onClick={() => perform(() => undeleteSnapshots(recoverable))}
          >
            Undo
          </ActionButton>
        ) : (
          own && <Bytes value={freedIfDeleted(props)} />
        )}
      </div>
    </li>
  );
}
