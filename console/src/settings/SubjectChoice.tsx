// SPDX-License-Identifier: Apache-2.0
import { NativeSelect } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { overviewQuery } from "../api/queries";

/** Chooses a VM, a disk or a pool, as `vm:NAME`, `disk:POOL/NAME` or `pool:NAME`. */
export function SubjectChoice(props: { value: string; onChange: (what: string) => void }) {
  const { rows = [], pools = [] } = useQuery(overviewQuery(true)).data ?? {};
  const items = (kind: string, names: string[]) =>
    [...new Set(names)].map((name) => ({ value: `${kind}:${name}`, label: name }));
  const groups = [
    {
      group: "VMs",
      items: items(
        "vm",
        rows.filter((row) => row.kind === "vm").map((row) => row.name),
      ),
    },
    {
      group: "Disks",
      items: items(
        "disk",
        rows.flatMap((row) => row.disks),
      ),
    },
    {
      group: "Whole pools",
      items: items(
        "pool",
        pools.map((pool) => pool.name),
      ),
    },
  ];
  const data = [
    { value: "", label: "Choose one" },
    ...groups.filter((each) => each.items.length > 0),
  ];
  return (
    <NativeSelect
      label="VM, disk or pool"
      name="what"
      required
      data-autofocus
      data={data}
      value={props.value}
      onChange={(event) => props.onChange(event.target.value)}
    />
  );
}

/** A reference without its kind. */
export const nameOf = (what: string) => what.replace(/^(vm|disk|pool):/, "");
