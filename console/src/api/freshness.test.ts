// SPDX-License-Identifier: Apache-2.0
import { expect, test } from "vitest";
import { overviewMaxAge } from "./freshness";

test("a larger host accepts an older overview", () => {
  const ages = [0, 29, 30, 150, 5000].map((disks) => overviewMaxAge(disks, 1e6));
  expect(ages).toEqual([0, 0, 15, 75, 90]);
});

test("an overview is never older than the user's last action", () => {
  expect([0, 999, 20_500].map((millis) => overviewMaxAge(150, millis))).toEqual([0, 0, 20]);
});
