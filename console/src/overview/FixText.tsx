// SPDX-License-Identifier: Apache-2.0
import type { Schemas } from "../api/client";
import { message } from "../format/message";
import { sentence } from "../format/units";
import { CommandLine } from "../ui/CommandLine";
import { Brief } from "../ui/Details";

/** What a fix does, and its command if the console cannot run it. */
export function FixText({ fix: { purpose, command, operationId } }: { fix: Schemas["Fix"] }) {
  if (operationId === "setHook")
    return "Add a hook that reports failures, or let Prometheus scrape the metrics.";
  return (
    <>
      <Brief>{message(purpose, sentence)}</Brief>
      {command && !operationId && <CommandLine text={command} />}
    </>
  );
}
