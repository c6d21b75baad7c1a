// SPDX-License-Identifier: Apache-2.0
import { expect, test } from "vitest";
import { DAY } from "../format/policy";
import { forecast } from "./forecast";
import { gaps } from "./gaps";

const sample = (day: number, used: number, free: number) => ({ time: day * DAY, used, free });

test("the forecast follows the past week, including other files", () => {
  const history = [sample(0, 900, 0), sample(8, 10, 140), sample(9, 20, 120)];
  expect(forecast(history, sample(10, 30, 100), 999)?.days).toBeCloseTo(5);
});

test("a larger file system does not hide growth, and a steady pool never fills", () => {
  expect(forecast([sample(9, 20, 5)], sample(10, 30, 100), null)?.days).toBeCloseTo(10);
  expect(forecast([sample(9, 30, 100)], sample(10, 30, 100), 50)?.days).toBe(Infinity);
});

test("without a day of samples, the forecast uses the write rate", () => {
  expect(forecast([sample(9.9, 0, 130)], sample(10, 30, 100), 25)?.days).toBe(4);
  expect(forecast([], sample(10, 30, 100), null)).toBeUndefined();
});

function gapsOf(ages: number[], keep: string, every = "1d") {
  return gaps(
    ages.map((age) => (100 - age) * DAY),
    100 * DAY,
    keep,
    every,
  ).map(({ from, to }) => [100 - from / DAY, 100 - to / DAY]);
}

test("a missed snapshot is a gap, and one that retention has deleted is not", () => {
  expect(gapsOf([90, 20, 13, 6, 5, 4, 3, 2, 1, 0.5], "7d,4w")).toEqual([]);
  expect(gapsOf([27, 13, 6, 5, 3, 2, 1], "7d,4w")).toEqual([
    [27, 13],
    [5, 3],
  ]);
  expect(gapsOf([6, 4, 2], "7d", "2d")).toEqual([]);
});

test("a gap begins no earlier than the retention", () => {
  expect(gapsOf([12, 4, 3, 2, 1], "7d")).toEqual([[7, 4]]);
});

test("a schedule that has stopped leaves a gap until now", () => {
  expect(gapsOf([4, 3], "5")).toEqual([[3, 0]]);
  expect(gapsOf([4, 3], "", "")).toEqual([]);
});
