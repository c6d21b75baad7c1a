// SPDX-License-Identifier: Apache-2.0
import { period } from "../format/policy";

export type Gap = { from: number; to: number };

/** In periods. A late snapshot is no gap, and a missed one is. */
const TOLERANCE = 1.75;

/**
 * The intervals without a state, in which the retention would have kept one.
 *
 * @param times oldest first
 * @param keep one or more retention rules, joined by commas
 * @param every the interval of the schedule
 */
export function gaps(times: number[], now: number, keep: string, every: string): Gap[] {
  const step = period(every);
  const cadence = step ? step.times * step.millis : 0;
  const tiers = keep.split(",").flatMap((part) => period(part) ?? []);
  return times.flatMap((from, index) => {
    const to = times[index + 1] ?? now;
    if (to === now && cadence > 0 && to - from > TOLERANCE * cadence) return { from, to };
    const starts = tiers.flatMap(({ times, millis }) => {
      const start = Math.max(from, now - times * millis);
      return to - start > TOLERANCE * Math.max(millis, cadence) ? start : [];
    });
    return starts.length > 0 ? { from: Math.min(...starts), to } : [];
  });
}
