// SPDX-License-Identifier: Apache-2.0

import { CloseButton, Stack } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { diskPath, withId } from "../api/address";
import { message } from "../format/message";
import { count, stateTime } from "../format/units";
import { BootTestDialog } from "../protection/BootTestDialog";
import { BootTestTag } from "../protection/BootTests";
import { verificationsQuery } from "../protection/queries";
import { CloneDialog } from "../subject/CloneDialog";
import { DefinitionDialog } from "../subject/DefinitionDialog";
import { DeleteSnapshotsDialog } from "../subject/DeleteDialog";
import { DeletePreview, previewQuery } from "../subject/DeletePreview";
import { GroupMenu } from "../subject/groupDialogs";
import { DescribeDialog, HoldDialog, ReleaseDialog, RenameDialog } from "../subject/labelDialogs";
import { OriginalRevertDialog } from "../subject/OriginalRevertDialog";
import { RevertDialog } from "../subject/RevertDialog";
import { type Subject, vmSnapshotOf } from "../subject/subject";
import { CONSISTENCY } from "../subject/tags";
import { type Part, reference } from "../subject/undo";
import { ActionButton } from "../ui/ActionButton";
import { Bytes, Card, Facts } from "../ui/page";
import { Loaded, Note } from "../ui/states";
import { type Node, origin, type SnapshotNode } from "./NodeRow";

function Summary({ nodes, mirrored }: { nodes: Node[]; mirrored: boolean }) {
  const here = nodes.find((node) => node.youAreHere);
  const own = nodes.filter((node) => node.disk === here?.disk);
  return (
    <Card title="Space">
      <Stack className="padded">
        <Facts
          rows={[
            ["Disk size", <Bytes key="size" value={here?.account?.virtualBytes} />],
            ["Data on the disk", <Bytes key="read" value={here?.account?.referencedBytes} />],
            [
              "In no snapshot yet",
              !mirrored && <Bytes key="active" value={here?.space.dataBytes} />,
            ],
            [
              "Space used, with snapshots",
              <Bytes
                key="host"
                value={own.reduce((sum, node) => sum + node.space.allocatedBytes, 0)}
              />,
            ],
          ]}
        />
        <div className="muted">
          Select snapshots to see exactly what deleting them together frees. Shift selects a range.
        </div>
      </Stack>
    </Card>
  );
}

function SnapshotActions({
  subject,
  node,
  parts,
}: {
  subject: Subject;
  node: SnapshotNode;
  parts: Part[];
}) {
  const { name, hold } = node;
  const target = withId(name, node.snapshotId);
  const whole = vmSnapshotOf(subject, node);
  const changed =
    Object.keys(whole?.snapshotIds ?? {}).length > parts.length &&
    "It has changed on another disk since you selected it. Clear the selection, and select it again.";
  const partial =
    subject.vm &&
    (whole
      ? changed || (whole.problem && message(whole.problem))
      : "This is a snapshot of one disk, not of the VM. Open that disk's page.");
  const compute = node.kind === "compute";
  const storageOnly =
    compute && "Only a storage snapshot allows this; a compute snapshot is inside its image.";
  return (
    <div className="actions">
      <ActionButton
        needs={subject.vm?.mirrored ? "admin" : undefined}
        blocked={partial}
        dialog={
          subject.vm?.mirrored ? (
            <OriginalRevertDialog vm={subject.vm} name={name} target={target} />
          ) : (
            <RevertDialog subject={subject} name={name} target={target} />
          )
        }
      >
        Revert
      </ActionButton>
      <ActionButton
        blocked={partial}
        dialog={<CloneDialog subject={subject} snapshot={name} target={target} compute={compute} />}
      >
        Clone
      </ActionButton>
      {whole?.group && (
        <GroupMenu vms={whole.group} snapshot={name} target={target} disk={subject.disk} />
      )}
      <ActionButton
        blocked={storageOnly}
        dialog={
          hold ? (
            <ReleaseDialog name={name} parts={parts} hold={hold} />
          ) : (
            <HoldDialog name={name} parts={parts} />
          )
        }
      >
        {hold ? "Release" : "Hold"}
      </ActionButton>
      <ActionButton blocked={storageOnly} dialog={<RenameDialog name={name} parts={parts} />}>
        Rename
      </ActionButton>
      <ActionButton dialog={<DescribeDialog name={name} parts={parts} remark={node.remark} />}>
        Describe
      </ActionButton>
      {subject.vm && (
        <>
          <ActionButton
            blocked={partial}
            dialog={<BootTestDialog vm={subject.vm.name} snapshot={name} target={target} />}
          >
            Test boot
          </ActionButton>
          <ActionButton
            needs="admin"
            blocked={partial}
            dialog={<DefinitionDialog vm={subject.vm.name} snapshot={name} target={target} />}
          >
            Definition
          </ActionButton>
        </>
      )}
    </div>
  );
}

function SnapshotFacts({
  subject,
  node,
  author,
}: {
  subject: Subject;
  node: SnapshotNode;
  author: string | undefined;
}) {
  const whole = vmSnapshotOf(subject, node);
  const test = useQuery({
    ...verificationsQuery,
    enabled: Boolean(whole),
  }).data?.verifications.find(
    ({ pool, vm, snapshot }) =>
      pool === diskPath(subject.disk).pool && vm === subject.vm?.name && snapshot === node.name,
  );
  return (
    <Facts
      rows={[
        ["Taken", [stateTime(node.created), origin(node, author)].filter(Boolean).join(" ")],
        ["Consistency", whole?.reached && CONSISTENCY[whole.reached]],
        ["Boot test", test && <BootTestTag key="test" passed={test.passed} />],
        [
          "Memory",
          Boolean(whole?.memoryBytes) && <Bytes key="memory" value={whole?.memoryBytes} />,
        ],
        [
          "Data + metadata",
          <span key="space">
            <Bytes value={node.space.dataBytes} /> + <Bytes value={node.space.indexBytes} />
          </span>,
        ],
        [
          "Held by",
          node.hold && [node.hold.holder ?? "unknown", node.hold.reason].filter(Boolean).join(": "),
        ],
      ]}
    />
  );
}

type Props = {
  subject: Subject;
  nodes: Node[];
  selected: SnapshotNode[];
  /** The selected snapshots, on all disks that an action covers. */
  parts: Part[];
  authors: Map<string, string>;
  onClear: () => void;
};

export function SelectionPanel({ subject, nodes, selected, parts, authors, onClear }: Props) {
  const held = selected.filter((node) => node.hold).map((node) => node.name);
  const preview = useQuery({
    ...previewQuery(parts.map(reference)),
    enabled: parts.length > 0 && held.length === 0,
  });
  const [first] = selected;
  if (!first) return <Summary mirrored={Boolean(subject.vm?.mirrored)} nodes={nodes} />;
  const single = selected.length === 1;
  const blocked =
    held.length > 0 &&
    `${held.join(", ")} ${held.length > 1 ? "are" : "is"} held. Release the hold before you delete.`;
  const disks = new Set(parts.map((part) => part.disk)).size;
  return (
    <Card
      actions={<CloseButton aria-label="Close the selection" onClick={onClear} />}
      title={single ? first.name : `${count(selected.length, "snapshot")} selected`}
    >
      <Stack className="padded">
        {single && <SnapshotActions subject={subject} node={first} parts={parts} />}
        {single && (
          <SnapshotFacts subject={subject} node={first} author={authors.get(first.name)} />
        )}
        {blocked ? (
          <Note tone="warn">{blocked}</Note>
        ) : (
          <Loaded query={preview}>
            {({ previews, memoryBytes }) => (
              <DeletePreview previews={previews} memoryBytes={memoryBytes} />
            )}
          </Loaded>
        )}
        <ActionButton
          size="sm"
          variant="light"
          color="red"
          blocked={blocked || (preview.error && message(preview.error.message))}
          dialog={
            <DeleteSnapshotsDialog
              parts={parts}
              hasCompute={selected.some((node) => node.kind === "compute")}
              onDeleted={onClear}
            />
          }
        >
          {disks > 1 ? `Delete from ${disks} disks` : "Delete"}
        </ActionButton>
      </Stack>
    </Card>
  );
}
