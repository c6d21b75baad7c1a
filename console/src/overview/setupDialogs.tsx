// SPDX-License-Identifier: Apache-2.0

import { Checkbox, TextInput } from "@mantine/core";
import { api, result } from "../api/client";
import { longApi } from "../api/operations";
import { command } from "../format/command";
import { useDomains } from "../protection/choices";
import { usePoolChoice } from "../settings/PoolChoice";
import { ActionDialog } from "../ui/ActionDialog";
import { useChoice } from "../ui/choice";
import { useFlag, useText } from "../ui/state";

export function CreateDiskDialog() {
  const [pool, poolField] = usePoolChoice();
  const [name, nameInput] = useText();
  const [size, sizeInput] = useText("20G");
  async function run() {
    const disk = await result(
      api.POST("/pools/{pool}/disks", { params: { path: { pool } }, body: { name, size } }),
    );
    return { text: `Created the disk ${pool}/${disk.name}.`, warnings: disk.warnings };
  }
  return (
    <ActionDialog
      title="Create a disk"
      submitLabel="Create disk"
      command={command("disk create", `${pool}/${name || "NAME"}`, size)}
      ready={pool !== ""}
      run={run}
    >
      <TextInput label="Name" required data-autofocus name="name" {...nameInput} />
      {poolField}
      <TextInput
        label="Size"
        description="It takes space only as the guest writes."
        required
        name="size"
        {...sizeInput}
      />
    </ActionDialog>
  );
}

export function AdoptDiskDialog() {
  const [pool, poolField] = usePoolChoice();
  const [name, nameInput] = useText();
  const [file, fileInput] = useText();
  const [copy, copyInput] = useFlag();
  async function run() {
    const done = await result(
      longApi.POST("/pools/{pool}/adoptions", {
        params: { path: { pool } },
        body: { name, file, copy },
      }),
    );
    return {
      text: `Adopted ${pool}/${name}.`,
      warnings: [...done.notes, ...(done.warnings ?? [])],
    };
  }
  return (
    <ActionDialog
      title="Adopt a qcow2 image"
      submitLabel="Adopt"
      command={command("disk adopt", `${pool}/${name || "NAME"}`, file || "FILE", copy && "--copy")}
      ready={pool !== ""}
      run={run}
    >
      <TextInput
        label="Image"
        description="Its path on the server. It moves into the pool with its backing files, which become snapshots."
        placeholder="/var/lib/libvirt/images/web.qcow2"
        required
        data-autofocus
        name="file"
        {...fileInput}
      />
      <TextInput label="Disk name" required name="name" {...nameInput} />
      {poolField}
      <Checkbox label="Copy the files instead of moving them" name="copy" {...copyInput} />
    </ActionDialog>
  );
}

export function AddVmDialog() {
  const [address, addressField] = useChoice({
    label: "Domain",
    name: "address",
    description: "Its disks stay where they are.",
    options: useDomains()?.map(({ value, label }) => ({ value: `libvirt:${value}`, label })),
    other: {
      label: "Another address",
      description: "libvirt:DOMAIN, or qmp:SOCKET for plain QEMU.",
    },
    focus: true,
  });
  const [name, nameInput] = useText(/^libvirt:(?:.*#)?(.*)/.exec(address)?.[1]);
  async function run() {
    const vm = await result(api.POST("/vms", { body: { name, address } }));
    return { text: `Registered the VM ${vm.name}.`, warnings: vm.warnings };
  }
  return (
    <ActionDialog
      title="Register a VM"
      submitLabel="Register"
      command={command("vm add", name || "NAME", address || "ADDRESS")}
      ready={address !== ""}
      run={run}
    >
      {addressField}
      <TextInput label="Name" required name="name" {...nameInput} />
    </ActionDialog>
  );
}
