// SPDX-License-Identifier: Apache-2.0

import { useQuery } from "@tanstack/react-query";
import { ApiError, CSRF_HEADER, type Schemas } from "../api/client";
import { queryClient, sessionQuery } from "../api/queries";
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

async function post(path: string, token?: string): Promise<void> {
  const headers = token ? { ...CSRF_HEADER, Authorization: `Bearer ${token}` } : CSRF_HEADER;
  const response = await transport.fetch(new Request(path, { method: "POST", headers }));
  if (!response.ok) {
    const problem: Schemas["Problem"] = await response.json();
    throw new ApiError(problem.detail, problem.status, problem.cure);
  }
  // Nothing that one login has loaded may be shown to the next.
  await queryClient.resetQueries();
}

export const logIn = (token: string) => post("/login", token);
export const logOut = () => post("/logout");
