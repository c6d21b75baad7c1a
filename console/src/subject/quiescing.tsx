// SPDX-License-Identifier: Apache-2.0

import { NativeSelect } from "@mantine/core";
import { useText } from "../ui/state";

const CHOICES = [
  { value: "", label: "If it has a guest agent, and is not Windows" },
  { value: "--quiesce", label: "Always, or fail" },
  { value: "--no-quiesce", label: "Never" },
];

/** The field `quiesce` of a snapshot request, its command line option, and its input. */
export function useQuiescing(disabled = false) {
  const [chosen, props] = useText();
  const flag = disabled ? "" : chosen;
  const input = (
    <NativeSelect
      label="Freeze the file systems of a running guest"
      name="quiesce"
      data={CHOICES}
      disabled={disabled}
      {...props}
    />
  );
  return [flag ? flag === "--quiesce" : undefined, flag, input] as const;
}
