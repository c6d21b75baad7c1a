// SPDX-License-Identifier: Apache-2.0

import { useQuery } from "@tanstack/react-query";
import { ApiError, type Schemas } from "../api/client";
import { beginLogin, endLogin } from "../api/login";
import { sessionQuery } from "../api/queries";
import { transport } from "../api/transport";

type Role = Schemas["Role"];

const ROLES: Role[] = ["viewer", "operator", "admin"];

/** Why the user may not do what needs this role; undefined if the user may. */
export function useRoleBlock(role: Role): string | undefined {
  const own = useQuery(sessionQuery).data?.role ?? "viewer";
  return ROLES.indexOf(own) >= ROLES.indexOf(role)
    ? undefined
    : `This needs the role ${role}, and you have the role ${own}. Log in with another token.`;
}

async function post(path: string, headers: HeadersInit = {}): Promise<Response> {
  const response = await transport.fetch(new Request(path, { method: "POST", headers }));
  if (!response.ok) {
    const problem: Schemas["Problem"] = await response.json();
    throw new ApiError(problem.detail, problem.status, problem.cure);
  }
  return response;
}

export async function logIn(token: string) {
  const response = await post("/login", { Authorization: `Bearer ${token}` });
  const { key }: { key: string } = await response.json();
  beginLogin(key);
}

export async function logOut() {
  await post("/logout").catch((error: Error) => {
    // The login has ended already.
    if (!(error instanceof ApiError && error.status === 401)) throw error;
  });
  endLogin();
}
