// SPDX-License-Identifier: Apache-2.0

/** What the layout needs to know of a node. */
export type TreeNode = { id: string; parent: string | null };

export type Rules<N> = {
  /** True for the node that the main line leads to. */
  isHere: (node: N) => boolean;
  /** True for the first node of another disk. */
  startsClone: (node: N, parent: N) => boolean;
  /** True if the node may be hidden within a long run. */
  isPlain: (node: N) => boolean;
  /** How many of a group's hidden members the user has revealed. */
  revealed: (group: string) => number;
};

/** How a row is connected. Every lane left of its own passes through it. */
type Lines = {
  lane: number;
  /** From the same lane, from the lane to the left, or from nowhere. */
  entry: "straight" | "branch" | "root";
  continues: boolean;
};

type Content<N> =
  { kind: "node"; key: string; node: N } | { kind: "run" | "clones"; key: string; hidden: N[] };

export type Row<N> = Lines & Content<N>;

const RUN_HEAD = 2;
const RUN_TAIL = 6;
const SHORTEST_HIDDEN = 4;
const CLONES_SHOWN = 3;

/**
 * Lays a forest out as rows, oldest first. Each line of descent keeps its lane; its side branches
 * come directly after their parent, one lane further right. Parents precede children in `nodes`.
 */
export function layOut<N extends TreeNode>(nodes: N[], rules: Rules<N>): Row<N>[] {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const children = new Map<string | null, N[]>();
  for (const node of nodes) {
    const parent = node.parent !== null && byId.has(node.parent) ? node.parent : null;
    const siblings = children.get(parent);
    if (siblings) siblings.push(node);
    else children.set(parent, [node]);
  }
  const mainLine = new Set<N>();
  for (let node = nodes.find(rules.isHere); node; node = byId.get(node.parent ?? ""))
    mainLine.add(node);

  const childrenOf = (node: N) => children.get(node.id) ?? [];
  function successor(node: N): N | undefined {
    const all = childrenOf(node);
    return (
      all.find((child) => mainLine.has(child)) ??
      all.findLast((child) => !rules.startsClone(child, node))
    );
  }

  const rows: Row<N>[] = [];

  function addBranches(node: N, next: N | undefined, lane: number) {
    const side = childrenOf(node).filter((child) => child !== next);
    const clones = side.filter((child) => rules.startsClone(child, node));
    const key = `clones ${node.id}`;
    const shown = CLONES_SHOWN + rules.revealed(key);
    const hidden = clones.length > shown + 1 ? clones.slice(shown) : [];
    const isHidden = new Set(hidden);
    for (const child of side) if (!isHidden.has(child)) addLine(child, lane + 1, "branch");
    if (hidden.length > 0)
      rows.push({ kind: "clones", key, hidden, lane: lane + 1, entry: "branch", continues: false });
  }

  function addLine(first: N, lane: number, firstEntry: Lines["entry"]) {
    let entry = firstEntry;
    let run: N[] = [];
    function addNode(node: N) {
      rows.push({
        kind: "node",
        key: node.id,
        node,
        lane,
        entry,
        continues: childrenOf(node).length > 0,
      });
      entry = "straight";
    }
    function endRun() {
      const key = `run ${run[0]?.id}`;
      const hidden = run.slice(RUN_HEAD, Math.max(0, run.length - RUN_TAIL - rules.revealed(key)));
      if (hidden.length < SHORTEST_HIDDEN) {
        run.forEach(addNode);
      } else {
        run.slice(0, RUN_HEAD).forEach(addNode);
        rows.push({ kind: "run", key, hidden, lane, entry, continues: true });
        run.slice(RUN_HEAD + hidden.length).forEach(addNode);
      }
      run = [];
    }
    for (let node: N | undefined = first; node;) {
      const next = successor(node);
      if (next && childrenOf(node).length === 1 && rules.isPlain(node)) {
        run.push(node);
      } else {
        endRun();
        addNode(node);
        addBranches(node, next, lane);
      }
      node = next;
    }
  }

  for (const root of children.get(null) ?? []) addLine(root, 0, "root");
  return rows;
}

/** For each row, the lanes to its left whose lines continue below it. */
export function passingLanes(rows: Lines[]): number[][] {
  let open: number[] = [];
  return rows
    .toReversed()
    .map(({ lane, entry }) => {
      const passing = open.filter((each) => each < lane);
      const source = entry === "straight" ? [lane] : entry === "branch" ? [lane - 1] : [];
      open = [...new Set([...passing, ...source])];
      return passing;
    })
    .reverse();
}
