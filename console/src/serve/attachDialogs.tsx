// SPDX-License-Identifier: Apache-2.0

import { Checkbox, Radio, Stack } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { diskPath } from "../api/address";
import { api, result } from "../api/client";
import { vmsQuery } from "../api/queries";
import { command, option } from "../format/command";
import type { Subject } from "../subject/subject";
import { ActionDialog } from "../ui/ActionDialog";
import { useChoice } from "../ui/choice";
import { useFlag } from "../ui/state";

const RESTART = "Shut the VM down and start it again, so that it uses its new definition.";

function useVmField({ vm }: Subject, description: string) {
  const names = useQuery(vmsQuery).data?.map(({ name }) => name) ?? [];
  const options = [{ value: "", label: "None" }, ...names];
  return useChoice({ label: "VM", name: "vm", description, options, initial: vm?.name });
}

export function AttachDialog({ subject }: { subject: Subject }) {
  const { disk } = subject;
  const [protocol, setProtocol] = useState("nbd");
  const vhost = protocol === "vhost";
  const [vm, vmField] = useVmField(
    subject,
    "Its definition is changed. Without a VM, the disk is only exported.",
  );
  async function run() {
    const attached = await result(
      api.POST("/pools/{pool}/disks/{disk}/attach", {
        params: { path: diskPath(disk) },
        body: { vhost, ...(vm && { vm }) },
      }),
    );
    const remaining = attached.cure ?? (attached.restartNeeded ? RESTART : []);
    return {
      text: `Serving ${disk} at ${attached.socket}.`,
      warnings: (attached.warnings ?? []).concat(remaining),
    };
  }
  return (
    <ActionDialog
      title={`Attach ${disk}`}
      submitLabel="Attach"
      command={command("attach", disk, vhost && "--vhost", option("--vm", vm))}
      run={run}
    >
      <Radio.Group label="Protocol" value={protocol} onChange={setProtocol}>
        <Stack gap="xs" mt={6}>
          <Radio value="nbd" label="NBD" description="Works with every bus and every NBD client." />
          <Radio
            value="vhost"
            label="vhost-user-blk"
            description="Faster. Needs virtio and shared guest memory; libvirt cannot throttle, resize or back up the disk."
          />
        </Stack>
      </Radio.Group>
      {vmField}
    </ActionDialog>
  );
}

export function DetachDialog({ subject }: { subject: Subject }) {
  const { disk } = subject;
  const [vm, vmField] = useVmField(subject, "It opens the disk's file again from its next start.");
  const [force, forceInput] = useFlag();
  async function run() {
    const {
      warnings = [],
      restartNeeded,
      servedBy,
    } = await result(
      api.POST("/pools/{pool}/disks/{disk}/detach", {
        params: { path: diskPath(disk) },
        body: { force, ...(vm && { vm }) },
      }),
    );
    return {
      text: `Detached ${disk}.`,
      warnings: warnings.concat(
        restartNeeded ? RESTART : [],
        servedBy.map((each) => `It is still exported as part of ${each}.`),
      ),
    };
  }
  return (
    <ActionDialog
      title={`Detach ${disk}`}
      submitLabel="Detach"
      command={command("detach", disk, option("--vm", vm), force && "--force")}
      destructive={force}
      run={run}
    >
      {vmField}
      <Checkbox
        label="Disconnect its clients"
        description="A running guest then waits until the disk is attached again."
        name="force"
        {...forceInput}
      />
    </ActionDialog>
  );
}
