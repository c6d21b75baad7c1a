// SPDX-License-Identifier: Apache-2.0

import createClient from "openapi-fetch";
import type { components, paths } from "./schema";
import { transport } from "./transport";

export type Schemas = components["schemas"];

export const BASE_PATH = "/api/v1";

export const api = createClient<paths>({
  baseUrl: BASE_PATH,
  fetch: transport.fetch,
});

/** A request that the server refused, or that did not reach it (status 0). */
export class ApiError extends Error {
  constructor(
    message: string,
    readonly status: number,
    readonly cure?: string | undefined,
  ) {
    super(message);
  }
}

type Outcome<T> = { data?: T; error?: Schemas["Problem"]; response: Response };

/** The body of a successful response. Throws an ApiError otherwise. */
export async function result<T>(request: Promise<Outcome<T>>): Promise<T> {
  const { data, error, response } = await request.catch((cause: Error) => {
    if (cause instanceof ApiError) throw cause;
    throw new ApiError(
      `The server did not answer (${cause.message}).`,
      0,
      "Check that Varve is running. If this was a change, check whether it took effect before you retry.",
    );
  });
  if (data === undefined) {
    // A pointer to the API's reference does not help the user of a form.
    throw new ApiError(
      error?.detail ?? `The server responded with ${response.status}.`,
      response.status,
      error?.cure?.includes("/openapi") ? undefined : error?.cure,
    );
  }
  return data;
}

/** A list has no field for warnings, so the server sends them in a header. */
export async function listWithWarnings<T>(request: Promise<Outcome<T[]>>) {
  const items = await result(request);
  const header = (await request).response.headers.get("Varve-Warnings");
  return { items, warnings: header?.split(",").map(decodeURIComponent) ?? [] };
}

type With<T, K extends string> = T extends unknown ? (K extends keyof T ? T : never) : never;

function has<T extends object, K extends string>(value: T, field: K): value is With<T, K> {
  return field in value;
}

/** Of a route with several kinds of response, the kind that has this field. */
export async function resultWith<T extends object, K extends string>(
  field: K,
  request: Promise<Outcome<T>>,
): Promise<With<T, K>> {
  const data: T = await result(request);
  if (!has(data, field)) throw new ApiError(`The response has no field ${field}.`, 500);
  return data;
}
