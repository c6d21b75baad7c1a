// SPDX-License-Identifier: Apache-2.0
import { expect, test } from "vitest";
import { newestFirst, plausibleTimes } from "./order";

test("a snapshot follows its parent, whatever the clock showed", () => {
  const nodes = ["2027-01-01", "2028-01-02", "2027-01-03", "2019-01-01"].map((created, i) => ({
    id: `s${i}`,
    parent: `s${i - 1}`,
    created,
  }));

  expect(newestFirst(nodes).map(({ id }) => id)).toEqual(["s3", "s2", "s1", "s0"]);
});

test("a misdated state is drawn next to a neighbour", () => {
  expect(plausibleTimes([10, 900, 30, 1, 50, 901], 60)).toEqual([10, 30, 30, 30, 50, 60]);
});
