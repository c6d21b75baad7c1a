// SPDX-License-Identifier: Apache-2.0
import "./chart.css";
import { DAY, HOUR } from "../format/policy";

/** Colours are variables, so that a chart follows the theme without being drawn again. */
export const AXIS = { stroke: "var(--line)", tick: { fill: "var(--muted)", fontSize: 12 } };

const DATE = new Intl.DateTimeFormat("en", { month: "short", day: "numeric" });
const MONTH = new Intl.DateTimeFormat("en", { month: "short", year: "numeric" });
const CLOCK = new Intl.DateTimeFormat("sv", { timeStyle: "short" });

export function timeAxis(from: number, to: number) {
  const format = to - from <= 2 * DAY ? CLOCK : to - from < 360 * DAY ? DATE : MONTH;
  const unit = format === CLOCK ? HOUR : DAY;
  const hours = (Math.max(1, Math.ceil((to - from) / 8 / unit)) * unit) / HOUR;
  const ticks = [];
  const tick = new Date(from);
  for (tick.setHours(0, 0, 0, 0); tick.getTime() <= to; tick.setHours(tick.getHours() + hours)) {
    if (tick.getTime() >= from) ticks.push(tick.getTime());
  }
  return {
    ...AXIS,
    dataKey: "time",
    type: "number" as const,
    domain: [from, to],
    ticks,
    minTickGap: 16,
    interval: "equidistantPreserveStart" as const,
    tickFormatter: (time: number) => format.format(time),
  };
}
