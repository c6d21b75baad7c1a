// SPDX-License-Identifier: Apache-2.0
import { Button } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { ErrorNote } from "./states";

/**
 * The dry run of an action, made on request. It counts only until the form changes.
 *
 * @returns whether the plan for this request is on the screen, and the element that shows it
 */
export function usePlan<T>(
  request: object,
  dryRun: () => Promise<T>,
  show: (plan: T) => ReactNode,
): [ready: boolean, element: ReactNode] {
  const key = JSON.stringify(request);
  const plan = useMutation<T, Error, string>({ mutationFn: dryRun });
  const current = plan.variables === key;
  if (current && plan.isSuccess) return [true, show(plan.data)];
  return [
    false,
    <>
      {current && plan.error && <ErrorNote error={plan.error} />}
      <Button variant="light" loading={current && plan.isPending} onClick={() => plan.mutate(key)}>
        Show the plan
      </Button>
    </>,
  ];
}
