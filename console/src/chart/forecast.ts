// SPDX-License-Identifier: Apache-2.0
import { DAY } from "../format/policy";

export type Sample = { time: number; used: number; free: number };

/** `days` is the time until the file system is full, and may be infinite. */
export type Forecast = { usedPerDay: number; freePerDay: number; days: number };

/** Least squares, because retention makes the curve a sawtooth. */
function slopePerDay(samples: Sample[], field: "used" | "free"): number {
  const mean = (of: (each: Sample) => number) =>
    samples.reduce((sum, each) => sum + of(each), 0) / samples.length;
  const time = mean((each) => each.time);
  const value = mean((each) => each[field]);
  return (
    (DAY * mean((each) => (each.time - time) * (each[field] - value))) /
    mean((each) => (each.time - time) ** 2)
  );
}

/** Continues the past week. With less than a day of samples, it uses what the disks write. */
export function forecast(
  history: Sample[],
  now: Sample,
  writtenPerDay: number | null,
): Forecast | undefined {
  const week = [...history.filter(({ time }) => time >= now.time - 7 * DAY), now];
  const measured = week.some(({ time }) => time <= now.time - DAY);
  if (!measured && !writtenPerDay) return undefined;
  const usedPerDay = measured ? slopePerDay(week, "used") : (writtenPerDay ?? 0);
  // A file system that was enlarged or cleaned up once must not hide the pool's growth.
  const freePerDay = Math.min(measured ? slopePerDay(week, "free") : 0, -usedPerDay);
  const days = freePerDay < 0 ? now.free / -freePerDay : Number.POSITIVE_INFINITY;
  return { usedPerDay, freePerDay, days };
}
