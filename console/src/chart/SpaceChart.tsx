// SPDX-License-Identifier: Apache-2.0
import {
  Area,
  CartesianGrid,
  ComposedChart,
  Line,
  ResponsiveContainer,
  Tooltip,
  XAxis,
  YAxis,
} from "recharts";
import { DAY } from "../format/policy";
import { size, span, timestamp } from "../format/units";
import { AXIS, timeAxis } from "./axes";
import type { Forecast, Sample } from "./forecast";

const HORIZON_DAYS = 90;
const LINE = { dot: false, isAnimationActive: false, strokeWidth: 2 };
const TOOLTIP = { background: "var(--surface)", borderColor: "var(--line)", borderRadius: 8 };

type Point = { time: number; used?: number; expected?: number; limit: number };
type Props = { pool: string; history: Sample[]; now: Sample; trend: Forecast | undefined };

export function SpaceChart({ pool, history, now, trend }: Props) {
  const point = ({ time, used, free }: Sample): Point => ({ time, used, limit: used + free });
  const first = history[0] ?? now;
  const points = [...history.map(point), { ...point(now), expected: trend && now.used }];
  const fills = trend !== undefined && trend.days <= HORIZON_DAYS;
  if (trend) {
    const days = fills ? trend.days : Math.max(7, (now.time - first.time) / DAY / 3);
    const expected = Math.max(0, now.used + days * trend.usedPerDay);
    points.push({
      time: now.time + days * DAY,
      expected,
      limit: expected + now.free + days * trend.freePerDay,
    });
  }
  // A distant limit would flatten the curve.
  const showsLimit = fills || now.free < 3 * now.used;
  const top = Math.max(
    1024,
    ...points.map((each) => (showsLimit ? each.limit : (each.used ?? each.expected ?? 0))),
  );
  const step = 2 ** Math.ceil(Math.log2(top / 4));
  const ticks = Array.from({ length: Math.ceil(top / step) + 1 }, (_, index) => index * step);
  return (
    <div>
      <div
        className="chart"
        role="img"
        aria-label={`Space of ${pool}: from ${size(first.used)} to ${size(now.used)} in ${span(now.time - first.time)}`}
      >
        <ResponsiveContainer height={150}>
          <ComposedChart data={points} accessibilityLayer={false} margin={{ top: 8, right: 8 }}>
            <CartesianGrid vertical={false} stroke="var(--line)" />
            <XAxis {...timeAxis(first.time, (points.at(-1) ?? now).time)} />
            <YAxis
              {...AXIS}
              width={64}
              ticks={ticks}
              domain={[0, ticks.at(-1) ?? top]}
              tickFormatter={size}
            />
            <Tooltip
              isAnimationActive={false}
              contentStyle={TOOLTIP}
              itemStyle={{ color: "var(--text)", padding: 0 }}
              labelFormatter={(time) => timestamp(Number(time))}
              formatter={(bytes) => size(Number(bytes))}
            />
            <Area
              {...LINE}
              dataKey="used"
              name="Used"
              stroke="var(--data)"
              fill="var(--accent-soft)"
            />
            <Line
              {...LINE}
              dataKey="expected"
              name="Forecast"
              stroke="var(--data)"
              strokeDasharray="4 4"
            />
            {showsLimit && <Line {...LINE} dataKey="limit" name="Full at" stroke="var(--bad)" />}
          </ComposedChart>
        </ResponsiveContainer>
      </div>
      <div className="muted small">
        Space used.{trend && " Dashed: forecast."}
        {showsLimit && " Red: the file system is full."}
      </div>
    </div>
  );
}
