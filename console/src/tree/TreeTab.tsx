// SPDX-License-Identifier: Apache-2.0
import "./tree.css";
import { Button, TextInput } from "@mantine/core";
import { IconSearch } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { type ReactNode, useEffect, useRef, useState } from "react";
import { diskPath } from "../api/address";
import { api, result } from "../api/client";
import { treeQuery } from "../api/queries";
import { message } from "../format/message";
import { count, timestamp } from "../format/units";
import { disksOf, type Subject, subjectName } from "../subject/subject";
import { Bytes, Card } from "../ui/page";
import { useUrlState } from "../ui/state";
import { Loaded, Note } from "../ui/states";
import { Lanes } from "./Lanes";
import { layOut, passingLanes } from "./layout";
import { isOwnSnapshot, markerOf, type Node, NodeRow } from "./NodeRow";
import { newestFirst } from "./order";
import { SelectionPanel } from "./SelectionPanel";
import { search } from "./search";
import { useSelection } from "./useSelection";

const REVEAL = 100;
/** A tree with more rows scrolls inside its card. */
const LONG = 24;
const MOST_FOUND = 100;

/** Who took each snapshot, as far as the recent audit log tells. */
function useAuthors(subject: Subject): Map<string, string> {
  const { pool } = diskPath(subject.disk);
  const { data } = useQuery({
    queryKey: ["authors", pool],
    queryFn: () => result(api.GET("/audit", { params: { query: { pool, limit: 1000 } } })),
  });
  const authors = new Map<string, string>();
  for (const { operation, outcome, subject: address, actor } of data?.records ?? []) {
    const [owner, name] = address.split("@");
    const taken =
      (operation === "createSnapshot" || operation === "snapshotVm") && outcome === "succeeded";
    if (taken && name && (owner === subject.disk || owner === subjectName(subject)))
      authors.set(name, actor);
  }
  return authors;
}

/** The recoverable snapshots of all the subject's disks. */
function useDeleted(subject: Subject) {
  const disks = subject.vm ? disksOf(subject.vm) : [subject.disk];
  const { data } = useQuery({
    queryKey: ["deleted-snapshots"],
    queryFn: () => result(api.GET("/deleted-snapshots")),
  });
  return data?.deleted.filter((each) => disks.includes(each.disk)) ?? [];
}

/** Scrolls a long list to the selection or the current state, when the list appears. */
function useInitialScroll(enabled: boolean) {
  const list = useRef<HTMLOListElement>(null);
  useEffect(() => {
    const row = list.current?.querySelector<HTMLElement>("li:has(:checked), li[aria-current]");
    const top = enabled && row ? row.offsetTop - (list.current?.clientHeight ?? 0) / 2 : 0;
    list.current?.scrollTo({ top });
    if (enabled) row?.scrollIntoView({ block: "nearest" });
  }, [enabled]);
  return list;
}

function Tree({ nodes, subject }: { nodes: Node[]; subject: Subject }) {
  const [params, change] = useUrlState();
  const [revealed, setRevealed] = useState<Record<string, number>>({});
  const anchor = useRef<string>(undefined);
  const authors = useAuthors(subject);
  const deleted = useDeleted(subject);

  const selectable = nodes.filter((node) => isOwnSnapshot(node, subject));
  const {
    selected: selection,
    parts,
    setSelected: setSelection,
  } = useSelection(
    subject,
    selectable.map(({ snapshotId, name }) => ({ id: snapshotId, name })),
  );
  const alone = selection.size === 1;

  const rows = layOut(nodes, {
    isHere: (node) => node.youAreHere,
    startsClone: (node, parent) => node.disk !== parent.disk && node.disk !== subject.disk,
    isPlain: (node) =>
      !node.hold && !node.recoverable && !(alone && selection.has(node.snapshotId ?? "")),
    revealed: (group) => revealed[group] ?? 0,
  });
  const passing = passingLanes(rows);
  const text = params.get("search") ?? "";
  const own = (node: Node) => isOwnSnapshot(node, subject);
  const found = text.trim() ? search(newestFirst(nodes).filter(own), text) : undefined;
  const long = rows.length > LONG;
  const list = useInitialScroll(long && !found);

  function select(id: string, how: "only" | "toggle" | "range") {
    const shown = found ?? rows.flatMap((row) => (row.kind === "node" ? row.node : row.hidden));
    const order = shown
      .filter((node) => isOwnSnapshot(node, subject))
      .map((node) => node.snapshotId);
    const ends = [order.indexOf(anchor.current ?? id), order.indexOf(id)];
    anchor.current = id;
    if (how === "only") setSelection([id]);
    else if (how === "range" && !ends.includes(-1))
      setSelection([...selection, ...order.slice(Math.min(...ends), Math.max(...ends) + 1)]);
    else
      setSelection(
        selection.has(id) ? [...selection].filter((each) => each !== id) : [...selection, id],
      );
  }

  function nodeRow(node: Node, lanes: ReactNode) {
    const { id, snapshotId, name, recoverable, disk } = node;
    const own = disk === subject.disk;
    return (
      <NodeRow
        key={id}
        node={node}
        subject={subject}
        lanes={lanes}
        selected={selection.has(snapshotId ?? "")}
        author={own ? authors.get(name ?? "") : undefined}
        recoverable={deleted.filter(
          (each) =>
            own &&
            each.name === recoverable?.name &&
            (each.disk !== disk || each.until === recoverable.until),
        )}
        onSelect={(how) => select(snapshotId ?? "", how)}
      />
    );
  }

  const actions = (selectable.length > 1 || text !== "") && (
    <>
      <Button
        variant="subtle"
        size="xs"
        onClick={() =>
          setSelection(
            selection.size > 0 ? [] : (found ?? selectable).map((node) => node.snapshotId),
          )
        }
      >
        {selection.size > 0 ? "Clear selection" : found ? "Select all matches" : "Select all"}
      </Button>
      <TextInput
        type="search"
        size="xs"
        aria-label="Search snapshots"
        placeholder="Name, description or date"
        leftSection={<IconSearch size={14} />}
        value={text}
        onChange={(event) => change({ search: event.target.value })}
      />
    </>
  );
  return (
    <div className={selection.size > 0 ? "with-panel selecting" : "with-panel"}>
      <Card
        title={
          selectable.length > 0
            ? `${count(selectable.length, "snapshot")} of ${subject.disk}`
            : "No snapshots yet"
        }
        actions={actions}
      >
        <div className="tree-head muted small" aria-hidden>
          <span className="wide-only">Space used</span>
          <span>Delete frees</span>
        </div>
        <ol ref={list} className={long ? "tree long" : "tree"} aria-label="Snapshot tree">
          {found?.slice(0, MOST_FOUND).map((node) => nodeRow(node, null))}
          {found && (
            <li className="muted small">
              {count(found.length, "match", "matches")}
              {found.length > MOST_FOUND && `, of which these are the newest ${MOST_FOUND}`}
            </li>
          )}
          {!found &&
            rows.map((row, index) => {
              const marker =
                row.kind === "node" ? markerOf(row.node) : row.kind === "clones" ? "disk" : "none";
              const lanes = <Lanes row={row} passing={passing[index] ?? []} marker={marker} />;
              if (row.kind === "node") return nodeRow(row.node, lanes);
              const chosen = row.hidden.filter(
                (node) => isOwnSnapshot(node, subject) && selection.has(node.snapshotId),
              ).length;
              const times = [row.hidden[0], row.hidden.at(-1)].map(
                (node) => node && timestamp(node.created),
              );
              return (
                <li key={row.key}>
                  <div className="pick" />
                  {lanes}
                  <div className="grow">
                    <div>
                      <Button
                        variant="light"
                        size="compact-xs"
                        onClick={() =>
                          setRevealed({ ...revealed, [row.key]: (revealed[row.key] ?? 0) + REVEAL })
                        }
                      >
                        {count(
                          row.hidden.length,
                          row.kind === "run" ? "more snapshot" : "more clone",
                        )}
                      </Button>
                      {row.kind === "run" && (
                        <span className="muted small">
                          {times.join(" to ")}
                          {chosen > 0 && `, ${chosen} selected`}
                        </span>
                      )}
                    </div>
                  </div>
                  <div className="amount muted wide-only">
                    <Bytes
                      value={row.hidden.reduce((sum, node) => sum + node.space.allocatedBytes, 0)}
                    />
                  </div>
                  <div className="amount" />
                </li>
              );
            })}
        </ol>
      </Card>
      <SelectionPanel
        subject={subject}
        nodes={nodes}
        selected={selectable.filter((node) => selection.has(node.snapshotId))}
        parts={parts}
        authors={authors}
        onClear={() => setSelection([])}
      />
    </div>
  );
}

export function TreeTab({ subject }: { subject: Subject }) {
  // What each delete frees takes longer to count, so the tree appears without it first.
  const full = useQuery(treeQuery(subject.disk, false));
  const quick = useQuery({ ...treeQuery(subject.disk, true), enabled: full.isPending });
  return (
    <Loaded query={full.isPending ? quick : full}>
      {(tree) => (
        <>
          {subject.vm && tree.problem && <Note tone="bad">{message(tree.problem)}</Note>}
          <Tree nodes={tree.nodes} subject={subject} />
        </>
      )}
    </Loaded>
  );
}
