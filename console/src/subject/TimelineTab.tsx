// SPDX-License-Identifier: Apache-2.0
import { Button, Group } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, result, type Schemas } from "../api/client";
import { message } from "../format/message";
import { ActionButton } from "../ui/ActionButton";
import { Card, Tag, Time } from "../ui/page";
import { Empty, Loaded, Note } from "../ui/states";
import { RevertDialog } from "./RevertDialog";
import type { Subject } from "./subject";

const PAGE = 100;

function StateRow({ subject, state }: { subject: Subject; state: Schemas["TimelineState"] }) {
  return (
    <li>
      <div className="grow">
        <Group gap={6}>
          <span className="name">{state.name}</span>
          {state.local && <Tag tone="good">on the VM</Tag>}
          {state.destinations.map((to) => (
            <Tag key={to}>{to}</Tag>
          ))}
        </Group>
        <div className="muted small">
          <Time value={state.taken} />
        </div>
      </div>
      <ActionButton
        aria-label={`Revert to ${state.name}`}
        blocked={
          Boolean(subject.vm?.mirrored) && "This VM keeps its own disks. Restore a copy instead."
        }
        dialog={<RevertDialog subject={subject} name={state.selector} />}
      >
        Revert
      </ActionButton>
    </li>
  );
}

/** The states of a VM in its pools, replicas and backups, newest first. */
export function TimelineTab({ vm, disk }: { vm: Schemas["Vm"]; disk: string }) {
  const [shown, setShown] = useState(PAGE);
  const query = useQuery({
    queryKey: ["timeline", vm.name],
    // Each request contacts all destinations.
    refetchInterval: false,
    queryFn: () => result(api.GET("/vms/{vm}/timeline", { params: { path: { vm: vm.name } } })),
  });
  return (
    <Card title="Timeline">
      <Loaded query={query}>
        {({ states, destinations }) => (
          <>
            {destinations.map(
              ({ to, problem, cure }) =>
                problem && (
                  <Note key={to} tone="warn" title={`The states in ${to} are not listed`}>
                    <div>{message(problem)}</div>
                    {cure}
                  </Note>
                ),
            )}
            {states.length === 0 ? (
              <Empty title="No snapshots">Take a snapshot, or protect the VM.</Empty>
            ) : (
              <ul className="rows">
                {states
                  .slice(-shown)
                  .reverse()
                  .map((state) => (
                    <StateRow key={state.selector} subject={{ vm, disk }} state={state} />
                  ))}
              </ul>
            )}
            {states.length > shown && (
              <Button variant="default" size="xs" onClick={() => setShown(shown + PAGE)}>
                Show older states
              </Button>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
