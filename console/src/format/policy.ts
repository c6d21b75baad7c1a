// SPDX-License-Identifier: Apache-2.0

export const HOUR = 3_600_000;
export const DAY = 24 * HOUR;

const PERIODS: Record<string, { noun: string; adjective: string; millis: number }> = {
  min: { noun: "minute", adjective: "minutely", millis: 60_000 },
  h: { noun: "hour", adjective: "hourly", millis: HOUR },
  d: { noun: "day", adjective: "daily", millis: DAY },
  w: { noun: "week", adjective: "weekly", millis: 7 * DAY },
  m: { noun: "month", adjective: "monthly", millis: 31 * DAY },
  mo: { noun: "month", adjective: "monthly", millis: 31 * DAY },
  y: { noun: "year", adjective: "yearly", millis: 365 * DAY },
};

/** A part of a retention or an interval in the server's notation, such as `7d`. */
export function period(text: string) {
  const [, times, unit = ""] = /^(\d+)([a-z]+)$/.exec(text) ?? [];
  const known = PERIODS[unit];
  return known && { ...known, times: Number(times) };
}

/** `3,7d` becomes "the last 3, 7 daily". */
export function retention(keep: string): string {
  return keep
    .split(",")
    .map((part) => {
      const tier = period(part);
      return tier ? `${tier.times} ${tier.adjective}` : part.replace(/^\d+$/, "the last $&");
    })
    .join(", ");
}

/** The retention of a VM's own states. With direct backups, those are its backups. */
export const ownRetention = (
  { keep, destKeep }: { keep?: string | null; destKeep?: string | null },
  direct = false,
) => (keep ? `keeps ${retention((direct && destKeep) || keep)}` : null);

/** What follows "every": `1w` becomes "week". `m` stays, because it is a minute in some settings. */
export function interval(every: string): string {
  const step = period(every);
  if (!step || every.endsWith("m")) return every;
  return step.times === 1 ? step.noun : `${step.times} ${step.noun}s`;
}
