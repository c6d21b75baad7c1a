// SPDX-License-Identifier: Apache-2.0

import { afterEach, expect, test, vi } from "vitest";
import { interval } from "./policy";

afterEach(() => vi.unstubAllEnvs());

/** The formats capture the zone when their module is loaded. */
async function inBerlin() {
  vi.stubEnv("TZ", "Europe/Berlin");
  vi.resetModules();
  return { ...(await import("./units")), ...(await import("./time")) };
}

test("a time in the hour that repeats has its offset", async () => {
  const { timestamp, stateTime } = await inBerlin();
  expect(timestamp("2026-10-24T23:59:00Z")).toBe("2026-10-25 01:59");
  expect(timestamp("2026-10-25T00:30:00Z")).toBe("2026-10-25 02:30+02:00");
  expect(stateTime("2026-10-25T01:30:07.900Z")).toBe("2026-10-25 02:30:07+01:00");
  expect(timestamp("2026-10-25T02:00:00Z")).toBe("2026-10-25 03:00");
  expect(timestamp("2026-03-29T01:00:00Z")).toBe("2026-03-29 03:00");
});

test("only a time of day without a zone gets the browser's", async () => {
  const { typedTime } = await inBerlin();
  for (const text of ["2026-12-31 18:00", "2026-12-31T18:00:05", "2am", "yesterday 6:30 PM"])
    expect(typedTime(text)).toBe(`${text} Europe/Berlin`);
  for (const text of ["3d", "1m", "never", "2026-12-31", "2026-10-25 02:30+01:00", "18:00 UTC"])
    expect(typedTime(text)).toBe(text);
  expect(typedTime(" ")).toBeUndefined();
});

test("an interval in months has words", () => {
  expect(interval("1mo")).toBe("month");
});
