// SPDX-License-Identifier: Apache-2.0
import { NativeSelect } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { treeQuery } from "../api/queries";
import { newestFirst } from "../tree/order";
import type { Subject } from "./subject";

/** The names of the disk's snapshots, newest first. */
export function useSnapshotNames({ disk }: Subject) {
  return useQuery({
    ...treeQuery(disk, true),
    select: ({ nodes }) =>
      newestFirst(nodes)
        .filter((node) => node.role === "snapshot" && node.disk === disk)
        .flatMap((node) => node.name ?? []),
  });
}

type Props = {
  label: string;
  names: string[];
  /** The text of the empty choice, if there is one. */
  none?: string;
  value: string;
  onChange: (name: string) => void;
};

export function SnapshotChoice({ label, names, none, value, onChange }: Props) {
  const data = [...(none ? [{ value: "", label: none }] : []), ...names];
  return (
    <NativeSelect
      label={label}
      data={data}
      value={value}
      miw={200}
      maw="100%"
      onChange={(event) => onChange(event.target.value)}
    />
  );
}
