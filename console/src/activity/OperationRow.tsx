// SPDX-License-Identifier: Apache-2.0
import { useInterval } from "@mantine/hooks";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { Link } from "wouter";
import { api, result } from "../api/client";
import type { Operation } from "../api/operations";
import { refresh } from "../api/queries";
import { operationTitle } from "../format/operation";
import { span } from "../format/units";
import { runsQuery, runUrl } from "../runs/queries";
import { ActionButton } from "../ui/ActionButton";
import { closeDialog } from "../ui/dialogs";
import { notifyError } from "../ui/notices";
import { Work } from "./Work";

/** An operation becomes a run with its first VM. */
const RUN_POLL_MILLIS = 3000;

/** A running operation, with the button that cancels it. */
export function OperationRow({ operation }: { operation: Operation }) {
  const [now, setNow] = useState(Date.now);
  useInterval(() => setNow(Date.now()), 1000, { autoInvoke: true });
  const title = operationTitle(operation.command);
  const runs = useQuery({ ...runsQuery, refetchInterval: RUN_POLL_MILLIS }).data;
  const isRun = runs?.some(({ id }) => id === operation.id);
  const stopping = operation.state === "stopping";
  function cancel() {
    const params = { path: { operation: operation.id } };
    result(api.DELETE("/operations/{operation}", { params })).then(refresh, notifyError);
  }
  return (
    <Work
      title={title}
      state={operation.state}
      tone={stopping ? "warn" : "good"}
      done={operation.doneBytes}
      total={operation.totalBytes}
      notes={[
        operation.phase,
        `for ${span(now - Date.parse(operation.started))}`,
        stopping && "it stops at its next safe point",
      ]}
    >
      {isRun && (
        <Link href={runUrl(operation.id)} onClick={closeDialog}>
          Show its VMs
        </Link>
      )}
      {!stopping && (
        <ActionButton aria-label={`Cancel ${title}`} onClick={cancel}>
          Cancel
        </ActionButton>
      )}
    </Work>
  );
}
