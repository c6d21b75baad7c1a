// SPDX-License-Identifier: Apache-2.0
import { BASE_PATH, type Schemas } from "../api/client";

type Body = { properties: Record<string, { type?: string | string[] }> };
type Route = {
  operationId: string;
  requestBody?: { content: { "application/json": { schema: Body } } };
};

/** The part of the OpenAPI document that locates an operation. */
export type Contract = { paths: Record<string, Record<string, Route>> };

function typed(text: string, type: string | string[] = []) {
  if (type.includes("boolean")) return text === "true";
  if (type.includes("integer")) return Number(text);
  return type.includes("array") ? text.split(",") : text;
}

/** The HTTP request of a fix; undefined if it only reads, or has no route of its own. */
export function fixRequest(
  contract: Contract,
  fix: Pick<Schemas["Fix"], "operationId" | "arguments">,
) {
  const found = Object.entries(contract.paths)
    .flatMap(([path, routes]) =>
      Object.entries(routes).map(([method, route]) => ({ path, method, route })),
    )
    .find(({ method, route }) => method !== "get" && route.operationId === fix.operationId);
  if (!found) return undefined;
  const fields = found.route.requestBody?.content["application/json"].schema.properties;
  const body: Record<string, unknown> = {};
  const query = new URLSearchParams();
  let path = found.path;
  for (const [name, text] of Object.entries(fix.arguments)) {
    const field = fields?.[name];
    if (path.includes(`{${name}}`)) path = path.replace(`{${name}}`, encodeURIComponent(text));
    else if (field) body[name] = typed(text, field.type);
    else query.set(name, text);
  }
  return {
    method: found.method.toUpperCase(),
    url: `${BASE_PATH}${path}${query.size > 0 ? `?${query}` : ""}`,
    body: fields ? JSON.stringify(body) : null,
  };
}
