// SPDX-License-Identifier: Apache-2.0
import { useQuery } from "@tanstack/react-query";
import { useEffect, useRef } from "react";
import { useLocation } from "wouter";
import { isActive, type Operation, operationsQuery, ownOperations } from "../api/operations";
import { operationTitle } from "../format/operation";
import { useIsDialogOpen } from "../ui/dialogs";
import { type Notice, notify } from "../ui/notices";
import { OperationRow } from "./OperationRow";

function outcome({ command, state, problem, failedPart, warnings }: Operation): Notice {
  const title = operationTitle(command);
  if (state === "cancelled") return { text: `${title} was cancelled.` };
  const failure = problem ?? failedPart;
  return failure
    ? { text: `${title} has failed.`, failed: true, warnings: [failure.message] }
    : { text: `${title} has ended.`, warnings };
}

/** Reports the end of the operations that no action of this tab awaits, as after a reload. */
function useOutcomeNotices(operations: Operation[] | undefined) {
  const watched = useRef(new Set<string>());
  useEffect(() => {
    for (const each of operations ?? []) {
      if (isActive(each)) watched.current.add(each.id);
      else if (watched.current.delete(each.id) && !ownOperations.get().has(each.id))
        notify(outcome(each));
    }
  }, [operations]);
}

/** The running operations, above every page. A dialog and the activity page list their own. */
export function RunningOperations() {
  const { data } = useQuery(operationsQuery);
  useOutcomeNotices(data);
  const own = ownOperations.useValue();
  const [path] = useLocation();
  const hidden = useIsDialogOpen() || path === "/activity";
  const all = new Map([...(data ?? []).map((each) => [each.id, each] as const), ...own]);
  const running = [...all.values()].filter(isActive);
  if (hidden || running.length === 0) return null;
  return (
    <section className="card" aria-label="Running actions">
      <ul className="rows">
        {running.map((each) => (
          <OperationRow key={each.id} operation={each} />
        ))}
      </ul>
    </section>
  );
}
