// SPDX-License-Identifier: Apache-2.0
import { useMutation } from "@tanstack/react-query";
import { type ReactNode, useEffect } from "react";
import { ErrorNote } from "./states";

export type Plan = {
  /** True if the plan for the form's current values is on the screen. */
  shown: boolean;
  loading: boolean;
  load: () => void;
  element: ReactNode;
};

/** The dry run of an action, made on request. It counts only until `request` changes. */
export function usePlan<T>(
  request: object,
  dryRun: () => Promise<T>,
  show: (plan: T) => ReactNode,
): Plan {
  const key = JSON.stringify(request);
  const plan = useMutation<T, Error, string>({ mutationFn: dryRun });
  const current = plan.variables === key;
  // Otherwise it would return, and take the focus, if typing passes through the earlier values.
  const { reset } = plan;
  useEffect(() => {
    if (!current) reset();
  }, [current, reset]);
  return {
    shown: current && plan.isSuccess,
    loading: current && plan.isPending,
    load: () => plan.mutate(key),
    element:
      current &&
      (plan.isSuccess ? show(plan.data) : plan.error && <ErrorNote error={plan.error} />),
  };
}
