// SPDX-License-Identifier: Apache-2.0

import { Button } from "@mantine/core";
import { Brief } from "../ui/Details";
import { LongList } from "../ui/LongList";
import { Card, Tag, type Tone } from "../ui/page";
import { closeBatch, isPending, type Outcome, stopBatch, tally, useBatch } from "./batch";

/** In the order of the list. */
const TONES: Record<Outcome["state"], Tone | undefined> = {
  running: "info",
  failed: "bad",
  skipped: "warn",
  done: "good",
  waiting: undefined,
};

function reveal(element: HTMLElement | null) {
  element?.scrollIntoView({ block: "center" });
}

export function BatchResults() {
  const batch = useBatch();
  if (!batch) return null;
  const { id, title, outcomes, stopping } = batch;
  const sorted = Object.keys(TONES).flatMap((state) =>
    outcomes.filter((each) => each.state === state),
  );
  const actions = (
    <>
      <span key={id} ref={reveal}>
        {tally(outcomes)}
      </span>
      {outcomes.some(isPending) ? (
        <Button variant="default" size="xs" disabled={stopping} onClick={stopBatch}>
          Skip the rest
        </Button>
      ) : (
        <Button variant="default" size="xs" onClick={closeBatch}>
          Close the results
        </Button>
      )}
    </>
  );
  return (
    <Card title={`${title}: results`} actions={actions}>
      <LongList
        key={id}
        noun="results"
        rows={sorted.map(({ key, name, state, lines }) => [
          `${name} ${state}`,
          <li key={key}>
            <div className="grow">
              <span className="name">{name}</span> <Tag tone={TONES[state]}>{state}</Tag>
              {[...new Set(lines)].map((line) => (
                <div key={line} className="muted small">
                  <Brief>{line}</Brief>
                </div>
              ))}
            </div>
          </li>,
        ])}
      />
    </Card>
  );
}
