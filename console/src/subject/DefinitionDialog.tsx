// SPDX-License-Identifier: Apache-2.0
import { Code } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { api, result } from "../api/client";
import { STATIC } from "../api/queries";
import { Dialog } from "../ui/dialogs";
import { Loaded } from "../ui/states";

type Props = {
  vm: string;
  snapshot: string;
  /** The snapshot as NAME#ID. */
  target: string;
};

export function DefinitionDialog({ vm, snapshot, target }: Props) {
  const params = { path: { vm, snapshot: target } };
  const query = useQuery({
    queryKey: ["definition", vm, target],
    ...STATIC,
    gcTime: 0,
    queryFn: () => result(api.GET("/vms/{vm}/snapshots/{snapshot}/definition", { params })),
  });
  return (
    <Dialog title={`Definition of ${vm}@${snapshot}`}>
      <Loaded query={query}>
        {({ definition }) => (
          <Code block tabIndex={0}>
            {definition}
          </Code>
        )}
      </Loaded>
    </Dialog>
  );
}
