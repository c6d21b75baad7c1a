// SPDX-License-Identifier: Apache-2.0
import { Progress } from "@mantine/core";
import { type ReactNode, useEffect, useRef, useState } from "react";
import { pace, size } from "../format/units";
import { Tag, type Tone } from "../ui/page";

/** Bytes per second between the last two changes of `done`. */
function useRate(done: number): number | undefined {
  const last = useRef({ done, time: Date.now() });
  const [rate, setRate] = useState<number>();
  useEffect(() => {
    const time = Date.now();
    if (done > last.current.done)
      setRate((1000 * (done - last.current.done)) / (time - last.current.time));
    last.current = { done, time };
  }, [done]);
  return rate;
}

type Props = {
  title: string;
  state: string;
  tone: Tone | undefined;
  done: number;
  total: number | null;
  notes: (string | null | false)[];
  children: ReactNode;
};

/** The progress of a job or an operation, as a list item. */
export function Work({ title, state, tone, done, total, notes, children }: Props) {
  const rate = useRate(done);
  const amount = total ? `${size(done)} of ${size(total)}` : done > 0 && size(done);
  return (
    <li>
      <div className="grow">
        <span className="name">{title}</span> <Tag tone={tone}>{state}</Tag>
        {total ? (
          <Progress my={6} aria-label={`Progress of ${title}`} value={(100 * done) / total} />
        ) : null}
        <div className="muted small">
          {[amount, state === "running" && rate && pace(rate, (total ?? 0) - done), ...notes]
            .filter(Boolean)
            .join(" · ")}
        </div>
      </div>
      {children}
    </li>
  );
}
