// SPDX-License-Identifier: Apache-2.0
import { expect, test } from "vitest";
import { byId, fromUrl, partsOf, select, toUrl, withVmIds } from "./selection";

const NONE = new Map();

test("a selection of thousands stays whole, and out of the URL", () => {
  const ids = Array.from({ length: 5000 }, (_, i) => `id${i}`);
  const selection = select(ids, NONE);

  expect([...selection.keys()]).toEqual(ids);
  expect(toUrl(selection)).toEqual([]);
});

test("the URL does not select a new snapshot of the same name", () => {
  const url = toUrl(select(fromUrl(["monday"], [{ id: "old", name: "monday" }]), NONE));

  expect(fromUrl(url, [{ id: "new", name: "monday" }])).toEqual(["old"]);
});

test("a snapshot that is taken again on another disk of the VM is not covered", () => {
  const vm = (data: string) => byId([{ name: "s", snapshotIds: { "p/os": "a", "p/data": data } }]);
  const snapshot = { id: "a", name: "s" };
  const selection = withVmIds(withVmIds(select(["a"], NONE), byId([])), vm("b"));
  const covered = (now: ReturnType<typeof vm>) =>
    partsOf("p/os", snapshot, withVmIds(selection, now), now).map(({ id }) => id);

  expect(covered(vm("b"))).toEqual(["a", "b"]);
  expect(covered(vm("c"))).toEqual(["a"]);
});
