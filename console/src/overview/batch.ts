// SPDX-License-Identifier: Apache-2.0

import { queryOptions, skipToken, useQuery } from "@tanstack/react-query";
import { ApiError } from "../api/client";
import { leaving } from "../api/login";
import { queryClient, refresh, STATIC } from "../api/queries";
import { message } from "../format/message";
import { type Notice, notify } from "../ui/notices";
import { type Row, rowKey, rowName } from "./rows";

/** The action for one row, or the reason to skip it. */
export type Task = (row: Row) => string | (() => Promise<Notice>);

export type Outcome = {
  key: string;
  name: string;
  state: "waiting" | "running" | "done" | "failed" | "skipped";
  lines: string[];
};

type Batch = { id: number; title: string; outcomes: Outcome[]; stopping?: boolean };

/** It is in the query cache, so that it survives navigation and ends with the login. */
const batchQuery = queryOptions<Batch | null>({
  queryKey: ["batch"],
  ...STATIC,
  gcTime: Number.POSITIVE_INFINITY,
  queryFn: skipToken,
});
const { queryKey } = batchQuery;
let lastId = 0;

export const useBatch = () => useQuery(batchQuery).data;
export const isPending = ({ state }: Outcome) => state === "waiting" || state === "running";
export const stopBatch = () =>
  queryClient.setQueryData(queryKey, (old) => old && { ...old, stopping: true });
export const closeBatch = () => queryClient.setQueryData(queryKey, null);

function errorLines(error: Error): string[] {
  return error instanceof ApiError && error.cure ? [error.message, error.cure] : [error.message];
}

export function tally(outcomes: Outcome[]): string {
  return ["done", "failed", "skipped", "running", "waiting"]
    .flatMap((state) => {
      const { length } = outcomes.filter((each) => each.state === state);
      return length > 0 ? `${length} ${state}` : [];
    })
    .join(", ");
}

async function runAll(id: number, rows: Row[], task: Task) {
  const current = () => {
    const batch = queryClient.getQueryData(queryKey);
    return batch?.id === id ? batch : undefined;
  };
  for (const [index, row] of rows.entries()) {
    const report = (state: Outcome["state"], lines: string[]) => {
      const batch = current();
      const outcome = { key: rowKey(row), name: rowName(row), state, lines };
      if (batch)
        queryClient.setQueryData(queryKey, {
          ...batch,
          outcomes: batch.outcomes.with(index, outcome),
        });
    };
    if (!current()) return;
    const action = current()?.stopping ? "You stopped before its turn." : task(row);
    if (typeof action === "string") {
      report("skipped", [action]);
      continue;
    }
    report("running", []);
    await action().then(
      ({ failed, text, warnings = [] }) =>
        report(failed ? "failed" : "done", [text, ...warnings.map((each) => message(each))]),
      (error: Error) =>
        report(
          "failed",
          errorLines(error).map((each) => message(each)),
        ),
    );
  }
  const batch = current();
  if (batch)
    notify({
      text: `${batch.title}: ${tally(batch.outcomes)}.`,
      failed: batch.outcomes.some(({ state }) => state === "failed"),
    });
}

/** Runs a task for one row after the other. A failure does not stop the rest. */
export async function startBatch(title: string, rows: Row[], task: Task): Promise<Notice> {
  const id = ++lastId;
  const outcomes = rows.map(
    (row): Outcome => ({ key: rowKey(row), name: rowName(row), state: "waiting", lines: [] }),
  );
  queryClient.setQueryData(queryKey, { id, title, outcomes });
  const confirmLeaving = (event: Event) => leaving.get() || event.preventDefault();
  window.addEventListener("beforeunload", confirmLeaving);
  void runAll(id, rows, task).finally(() => {
    window.removeEventListener("beforeunload", confirmLeaving);
    return refresh();
  });
  return { text: "Started. Keep this tab open until all have finished." };
}
