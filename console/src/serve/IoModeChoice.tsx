// SPDX-License-Identifier: Apache-2.0
import { NativeSelect } from "@mantine/core";
import type { Schemas } from "../api/client";
import { useText } from "../ui/state";

/** The chosen I/O mode, undefined while it is unchanged, and the field that chooses it. */
export function useIoModeChoice(defaultLabel: string) {
  const modes: { value: Schemas["IoMode"]; label: string }[] = [
    { value: "buffered", label: "Buffered: through the host's page cache" },
    { value: "direct", label: "Direct: bypasses the page cache" },
    { value: "default", label: defaultLabel },
  ];
  const [chosen, input] = useText();
  return [
    modes.find((mode) => mode.value === chosen)?.value,
    <NativeSelect
      key="mode"
      label="I/O mode"
      description="Applies when a server next opens a disk."
      data={[{ value: "", label: "Unchanged" }, ...modes]}
      {...input}
    />,
  ] as const;
}
