// SPDX-License-Identifier: Apache-2.0

import { Button, Checkbox, Stack } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { api, result } from "../api/client";
import { longApi } from "../api/operations";
import { STATIC } from "../api/queries";
import { command } from "../format/command";
import { count, timestamp } from "../format/units";
import { ActionDialog } from "../ui/ActionDialog";
import { CommandLine } from "../ui/CommandLine";
import { Dialog } from "../ui/dialogs";
import { useFlag } from "../ui/state";
import { ErrorNote, Loaded, Note, Warnings } from "../ui/states";

export function AddHostDialog() {
  const [witness, witnessInput] = useFlag();
  const create = useMutation({
    mutationFn: () => result(api.POST("/cluster/join-tokens", { body: { witness } })),
    gcTime: 0,
  });
  return (
    <Dialog title="Add a host">
      {create.data ? (
        <Stack>
          <div>
            Run this on the new host, with its address. The token works once, until{" "}
            {timestamp(create.data.expires)}.
          </div>
          <CommandLine
            text={command(
              "cluster join",
              create.data.token,
              "--address",
              "IP",
              witness && "--witness",
            )}
          />
        </Stack>
      ) : (
        <form
          onSubmit={(event) => {
            event.preventDefault();
            create.mutate();
          }}
        >
          <Stack>
            <Checkbox label="A witness, which only votes" name="witness" {...witnessInput} />
            {create.error && <ErrorNote error={create.error} />}
            <Button type="submit" loading={create.isPending} data-autofocus>
              Create a join token
            </Button>
          </Stack>
        </form>
      )}
    </Dialog>
  );
}

export function MaintenanceDialog({ host }: { host: string }) {
  async function run() {
    const {
      migrated,
      stopped,
      warnings = [],
    } = await result(
      longApi.POST("/hosts/{host}/maintenance", { params: { path: { host } }, body: {} }),
    );
    return {
      text: `${host} is in maintenance; ${count(migrated.length, "VM")} migrated.`,
      warnings: [...stopped.map((vm) => `${vm} is off, and stays on ${host}.`), ...warnings],
    };
  }
  return (
    <ActionDialog
      title={`Put ${host} into maintenance`}
      submitLabel="Migrate its VMs"
      command={command("host maintenance", host)}
      run={run}
    >
      <Note tone="info">
        Its running VMs migrate to the other hosts. It then gets no VMs, and is not taken over
        automatically.
      </Note>
    </ActionDialog>
  );
}

export function TakeoverDialog({ host }: { host: string }) {
  const params = { path: { host } };
  const plan = useQuery({
    queryKey: ["takeover", host],
    ...STATIC,
    gcTime: 0,
    queryFn: () => result(api.GET("/hosts/{host}/takeover", { params })),
  });
  const [restart, restartInput] = useFlag(true);
  async function run() {
    const {
      by,
      disks,
      vms,
      warnings = [],
    } = await result(longApi.POST("/hosts/{host}/takeover", { params, body: { restart } }));
    const started = vms.filter((vm) => vm.started).length;
    return {
      text: `${by} took over ${count(disks.length, "disk")}, and started ${count(started, "VM")}.`,
      warnings: [
        ...vms.flatMap((vm) => (vm.problem ? `${vm.name}: ${vm.problem}` : [])),
        ...warnings,
      ],
    };
  }
  return (
    <ActionDialog
      title={`Take over ${host}`}
      submitLabel="Take over"
      destructive
      command={command("host takeover", host, restart && "--restart")}
      ready={plan.isSuccess}
      run={run}
    >
      <Loaded query={plan}>
        {({ fencing, vms }) => (
          <>
            <Note tone="bad" title="Its guests lose their memory and their unflushed writes">
              Fencing: {fencing.join("; ")}
            </Note>
            <Warnings of={vms.flatMap((vm) => (vm.obstacle ? `${vm.name}: ${vm.obstacle}` : []))} />
          </>
        )}
      </Loaded>
      <Checkbox label="Start its VMs" data-autofocus name="restart" {...restartInput} />
    </ActionDialog>
  );
}
