// SPDX-License-Identifier: Apache-2.0
import type { Schemas } from "../api/client";
import { span } from "../format/units";
import { Tag, type Tone } from "../ui/page";

/** In the order in which a run lists its VMs. */
export const RUN_TONES: Record<Schemas["RunState"], Tone | undefined> = {
  failed: "bad",
  interrupted: "bad",
  running: "info",
  stopping: "warn",
  cancelled: "warn",
  warnings: "warn",
  waiting: undefined,
  succeeded: "good",
};

export function StateTag({ state }: { state: Schemas["RunState"] }) {
  return (
    <Tag tone={RUN_TONES[state]}>{state === "warnings" ? "succeeded with warnings" : state}</Tag>
  );
}

/** How long it has taken, or has been running. */
export function took({ started, ended }: { started: string; ended: string | null }): string {
  const millis = (ended ? Date.parse(ended) : Date.now()) - Date.parse(started);
  const minutes = Math.floor(millis / 60_000) % 60;
  return millis >= 3_600_000 && minutes > 0 ? `${span(millis)} ${minutes} min` : span(millis);
}
