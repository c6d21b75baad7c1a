// SPDX-License-Identifier: Apache-2.0

import { queryOptions } from "@tanstack/react-query";
import createClient from "openapi-fetch";
import { createStore } from "../ui/store";
import { ApiError, api, BASE_PATH, result, type Schemas } from "./client";
import type { paths } from "./schema";
import { transport } from "./transport";

export type Operation = Schemas["OperationStatus"];

const FIRST_POLL_MILLIS = 50;
const POLL_MILLIS = 1000;
const IDLE_POLL_MILLIS = 15_000;
const LONG_HEADERS = { Prefer: "respond-async" };

export const isActive = ({ state }: Operation) => state === "running" || state === "stopping";

/** The operations that this tab has started and reports the outcome of, by ID. */
export const ownOperations = createStore<ReadonlyMap<string, Operation>>(new Map());

async function awaitEnd(started: Operation): Promise<Operation> {
  const params = { path: { operation: started.id } };
  let operation = started;
  try {
    for (let delay = FIRST_POLL_MILLIS; ; delay = Math.min(1.5 * delay, POLL_MILLIS)) {
      ownOperations.update((all) => new Map(all).set(operation.id, operation));
      if (!isActive(operation)) return operation;
      await new Promise((resolve) => setTimeout(resolve, delay));
      operation = await result(api.GET("/operations/{operation}", { params }));
    }
  } catch (error) {
    // It may still be running. From now on it is shown like that of another tab.
    ownOperations.update((all) => new Map([...all].filter(([id]) => id !== started.id)));
    throw error;
  }
}

/** Turns an asynchronous request into the response that a synchronous one would have had. */
async function fetchToEnd(request: Request): Promise<Response> {
  const accepted = await transport.fetch(request);
  if (!accepted.headers.has("Preference-Applied")) return accepted;
  const { state, problem, result: body, warnings } = await awaitEnd(await accepted.json());
  if (state === "cancelled") throw new ApiError("The action was cancelled.", 409);
  if (problem) throw new ApiError(problem.message, problem.status, problem.cure ?? undefined);
  const fields: { warnings?: string[] } = body ?? {};
  return Response.json({
    ...fields,
    warnings: [...new Set([...(fields.warnings ?? []), ...warnings])],
  });
}

/**
 * The client for actions that can take long. The server tracks them, so that they report progress,
 * can be cancelled and outlive the page. They hold no connection while they run.
 */
export const longApi = createClient<paths>({
  baseUrl: BASE_PATH,
  headers: LONG_HEADERS,
  fetch: fetchToEnd,
});

/** Like `longApi`, for a route that is known only at run time. */
export function longFetch(url: string, method: string, body: string | null): Promise<Response> {
  const headers = { ...LONG_HEADERS, "Content-Type": "application/json" };
  return fetchToEnd(new Request(url, { method, body, headers }));
}

/** The running and recent operations that the user may see. */
export const operationsQuery = queryOptions({
  queryKey: ["operations"],
  queryFn: () => result(api.GET("/operations")),
  refetchInterval: (query) => (query.state.data?.some(isActive) ? POLL_MILLIS : IDLE_POLL_MILLIS),
});
