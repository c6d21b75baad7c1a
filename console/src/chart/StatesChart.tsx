// SPDX-License-Identifier: Apache-2.0
import {
  CartesianGrid,
  ReferenceArea,
  ReferenceLine,
  ResponsiveContainer,
  Scatter,
  ScatterChart,
  XAxis,
  YAxis,
} from "recharts";
import type { Schemas } from "../api/client";
import { count, timestamp } from "../format/units";
import { AXIS, timeAxis } from "./axes";
import type { Gap } from "./gaps";

/** `time` is where it is drawn. */
type State = Schemas["TimelineState"] & { time: number };
type Point = { time: number; lane: number; state: State };

/** Of the states that would cover each other, only the newest is drawn. */
const POINTS_PER_LANE = 200;

type Props = {
  lanes: { label: string; states: State[] }[];
  gaps: Gap[];
  from: number;
  to: number;
  selected: State | undefined;
  onSelect: (state: State) => void;
};

/** A lane for each place that stores states. */
export function StatesChart({ lanes, gaps, from, to, selected, onSelect }: Props) {
  const points = lanes.flatMap(({ states }, lane) => {
    const slots = new Map<number, Point>();
    for (const state of states) {
      const { time } = state;
      slots.set(Math.floor((POINTS_PER_LANE * (time - from)) / (to - from)), { time, lane, state });
    }
    return [...slots.values()];
  });
  function mark({ cx, cy, payload }: { cx?: number; cy?: number; payload?: Point }) {
    const state = payload?.state;
    return (
      // biome-ignore lint/a11y/noStaticElementInteractions: the list below has the same actions
      <circle
        className="state"
        cx={cx}
        cy={cy}
        r={7}
        data-selected={state?.id === selected?.id}
        onClick={() => state && onSelect(state)}
      >
        <title>{state && `${state.name}, ${timestamp(state.taken)}`}</title>
      </circle>
    );
  }
  const summary = lanes.map(({ label, states }) => `${label}: ${count(states.length, "state")}`);
  return (
    <div className="chart" role="img" aria-label={summary.join("; ")}>
      <ResponsiveContainer height={40 + 52 * lanes.length}>
        <ScatterChart accessibilityLayer={false} margin={{ left: 10, right: 10 }}>
          <CartesianGrid horizontal={false} stroke="var(--line)" strokeDasharray="2 4" />
          <XAxis {...timeAxis(from, to)} />
          <YAxis hide reversed type="number" dataKey="lane" domain={[-0.7, lanes.length - 0.6]} />
          {gaps.map((gap) => (
            <ReferenceArea
              key={gap.from}
              x1={Math.max(from, gap.from)}
              x2={gap.to}
              fill="var(--held)"
              fillOpacity={0.25}
            />
          ))}
          {lanes.map(({ label }, lane) => (
            <ReferenceLine
              key={label}
              y={lane}
              stroke="var(--other)"
              label={{
                ...AXIS.tick,
                value: label,
                position: "insideBottomLeft",
                offset: 0,
                dy: -14,
              }}
            />
          ))}
          <Scatter data={points} shape={mark} isAnimationActive={false} />
        </ScatterChart>
      </ResponsiveContainer>
    </div>
  );
}
