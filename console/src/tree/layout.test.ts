// SPDX-License-Identifier: Apache-2.0
import { expect, test } from "vitest";
import { layOut, passingLanes, type Rules, type TreeNode } from "./layout";

/** `a>b` is the node b with the parent a. Clones' names start with `clone`. */
function tree(...edges: string[]): TreeNode[] {
  return edges.map((edge) => {
    const [parent = "", id = ""] = edge.split(">");
    return { id, parent: parent || null };
  });
}

const RULES: Rules<TreeNode> = {
  isHere: (node) => node.id === "here",
  startsClone: (node) => node.id.startsWith("clone"),
  isPlain: (node) => node.id !== "s1000",
  revealed: () => 0,
};

function chain(length: number): TreeNode[] {
  const links = Array.from({ length }, (_, i) => `${i ? `s${i - 1}` : ""}>s${i}`);
  return tree(...links, `s${length - 1}>here`);
}

test("the line to the current state keeps the first lane, also if it is the older branch", () => {
  const rows = layOut(tree(">a", "a>b", "b>here", "a>c", "c>clone"), RULES);

  expect(rows.map((row) => `${row.key}:${row.lane}:${row.entry}`)).toEqual([
    "a:0:root",
    "c:1:branch",
    "clone:2:branch",
    "b:0:straight",
    "here:0:straight",
  ]);
  expect(passingLanes(rows)).toEqual([[], [0], [0], [], []]);
});

test("long runs collapse around the nodes that must stay visible, and lose no node", () => {
  const rows = layOut(chain(2000), RULES);
  const all = rows.flatMap((row) => (row.kind === "node" ? row.node : row.hidden));

  expect(rows).toHaveLength(20);
  expect(rows.map((row) => row.key)).toContain("s1000");
  expect(all).toEqual(chain(2000));
});

test("a run is revealed from its newest end", () => {
  const [run] = layOut(chain(50), { ...RULES, revealed: () => 30 }).filter(
    (row) => row.kind === "run",
  );

  expect(run?.kind === "run" && run.hidden.at(-1)?.id).toBe("s13");
});

test("a large group of clones collapses", () => {
  const clones = Array.from({ length: 1000 }, (_, i) => `a>clone${i}`);
  const rows = layOut(tree(">a", "a>here", ...clones), RULES);

  expect(rows.map((row) => (row.kind === "node" ? row.key : row.hidden.length))).toEqual([
    "a",
    "clone0",
    "clone1",
    "clone2",
    997,
    "here",
  ]);
});
