// SPDX-License-Identifier: Apache-2.0
import type { Row } from "./layout";

export type Marker = "snapshot" | "here" | "disk" | "gone" | "none";

const LANE = 20;
/** Deeper branches share the last lane, so that the text keeps its space. */
const LAST_LANE = 8;

const x = (lane: number) => Math.min(lane, LAST_LANE) * LANE + LANE / 2;

/** The part of the tree's drawing that belongs to one row. */
export function Lanes({
  row,
  passing,
  marker,
}: {
  row: Row<unknown>;
  passing: number[];
  marker: Marker;
}) {
  const own = x(row.lane);
  const from = x(row.lane - 1);
  const dotted = row.kind === "run" ? "collapsed" : undefined;
  return (
    <div className="lanes" style={{ width: own + LANE / 2 }}>
      <svg aria-hidden="true">
        {passing.map((lane) => (
          <line key={lane} x1={x(lane)} x2={x(lane)} y1="0" y2="100%" />
        ))}
        {row.entry === "straight" && <line className={dotted} x1={own} x2={own} y1="0" y2="50%" />}
        {row.continues && <line className={dotted} x1={own} x2={own} y1="50%" y2="100%" />}
        {row.entry === "branch" && (
          <svg
            aria-hidden="true"
            width="100%"
            height="50%"
            viewBox={`0 0 ${own + LANE / 2} 24`}
            preserveAspectRatio="none"
            overflow="visible"
          >
            <path d={`M${from} 0 V8 Q${from} 24 ${own} 24`} vectorEffect="non-scaling-stroke" />
          </svg>
        )}
        {marker === "disk" && (
          <rect x={own - 5} y="50%" width="10" height="10" rx="2" transform="translate(0 -5)" />
        )}
        {marker !== "disk" && marker !== "none" && (
          <circle className={marker} cx={own} cy="50%" r={marker === "here" ? 7 : 5} />
        )}
      </svg>
    </div>
  );
}
