// SPDX-License-Identifier: Apache-2.0
import type { Schemas } from "../api/client";
import { place } from "../format/place";
import { Tag, Time, type Tone } from "../ui/page";

const STATES: Record<Schemas["DriveState"], [label: string, tone?: Tone]> = {
  ready: ["up to date"],
  behind: ["being updated", "warn"],
  away: ["away"],
  overdue: ["overdue", "bad"],
};

export const isAway = (pool: string, drives: Schemas["Drive"][]) =>
  drives.some(
    ({ destination, state }) => destination === pool && (state === "away" || state === "overdue"),
  );

/** A list item for each destination that may be away. */
export function DriveRows({ drives }: { drives: Schemas["Drive"][] }) {
  return drives.map(({ destination, path, state, copied, due }) => {
    const [label, tone] = STATES[state];
    return (
      <li key={destination}>
        <div className="grow">
          <span className="name">{place(destination)}</span> <Tag tone={tone}>{label}</Tag>
          <div className="muted small">
            {copied ? (
              <>
                Copies taken <Time value={copied} />.
              </>
            ) : (
              "No copies yet."
            )}{" "}
            {path && state === "ready" && "It is idle, and can be unmounted."}
            {path && state === "behind" && "Leave it connected until upkeep has finished."}
            {state === "away" && (
              <>
                Due back <Time value={due} />.
              </>
            )}
          </div>
        </div>
      </li>
    );
  });
}
