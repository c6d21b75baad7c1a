// SPDX-License-Identifier: Apache-2.0
import { IconAlertCircle, IconAlertTriangle, IconCircleCheck } from "@tabler/icons-react";
import type { Schemas } from "../api/client";
import { message } from "../format/message";
import { rowName } from "./rows";

const LEVELS = {
  problem: ["bad", IconAlertCircle],
  warning: ["warn", IconAlertTriangle],
  ok: ["good", IconCircleCheck],
} as const;
const NAMED = 10;

function Names({ label, names }: { label: string; names: string[] }) {
  if (names.length === 0) return null;
  const shown = names.slice(0, NAMED).map((name) => rowName({ name }));
  return (
    <div>
      {label}: {shown.join(", ")}
      {names.length > NAMED && ` and ${names.length - NAMED} more`}
    </div>
  );
}

/** The first line of `varve status`. */
export function VerdictBanner({ verdict }: { verdict: Schemas["Verdict"] }) {
  const [tone, Icon] = LEVELS[verdict.level];
  return (
    <section className="note verdict" data-tone={tone} aria-label="Verdict">
      <Icon size={26} aria-hidden />
      <div className="grow">
        <strong>{message(verdict.text)}</strong>
        <Names label="Snapshots only" names={verdict.snapshotsOnly} />
        <Names label="Not protected" names={verdict.notProtected} />
      </div>
    </section>
  );
}
