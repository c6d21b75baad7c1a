// SPDX-License-Identifier: Apache-2.0
import type { Schemas } from "../api/client";
import { Tag, type Tone } from "../ui/page";

const STATUS_TONES: Record<Schemas["VmStatus"], Tone | undefined> = {
  running: "good",
  paused: "warn",
  waiting: "warn",
  unreachable: "bad",
  saved: "info",
  off: undefined,
};

export const CONSISTENCY: Record<Schemas["Consistency"], string> = {
  crash: "crash-consistent",
  quiesced: "quiesced",
  memory: "with memory",
  off: "VM was off",
};

export function StatusTag({ status }: { status: Schemas["VmStatus"] }) {
  return <Tag tone={STATUS_TONES[status]}>{status}</Tag>;
}

export function ConsistencyTag({
  consistency,
}: {
  consistency: Schemas["Consistency"] | null | undefined;
}) {
  if (!consistency) return null;
  const tone = consistency === "memory" || consistency === "quiesced" ? "info" : undefined;
  return <Tag tone={tone}>{CONSISTENCY[consistency]}</Tag>;
}
