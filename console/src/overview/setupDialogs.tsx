// SPDX-License-Identifier: Apache-2.0
import { Checkbox, TextInput } from "@mantine/core";
import { api, result } from "../api/client";
import { command } from "../format/command";
import { usePoolChoice } from "../settings/PoolChoice";
import { ActionDialog } from "../ui/dialogs";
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
      run={run}
    >
      <TextInput label="Name" required data-autofocus {...nameInput} />
      {poolField}
      <TextInput
        label="Size"
        description="It takes space only as the guest writes."
        required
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
      api.POST("/pools/{pool}/adoptions", {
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
      run={run}
    >
      <TextInput
        label="Image"
        description="Its path on the server. It moves into the pool with its backing files, which become snapshots."
        placeholder="/var/lib/libvirt/images/web.qcow2"
        required
        data-autofocus
        {...fileInput}
      />
      <TextInput label="Disk name" required {...nameInput} />
      {poolField}
      <Checkbox label="Copy the files instead of moving them" {...copyInput} />
    </ActionDialog>
  );
}

export function AddVmDialog() {
  const [name, nameInput] = useText();
  const [given, addressInput] = useText();
  const address = given || `libvirt:${name || "NAME"}`;
  async function run() {
    const vm = await result(api.POST("/vms", { body: { name, address } }));
    return { text: `Added the VM ${vm.name}.`, warnings: vm.warnings };
  }
  return (
    <ActionDialog
      title="Add a VM"
      submitLabel="Add VM"
      command={command("vm add", name || "NAME", address)}
      run={run}
    >
      <TextInput label="Name" required data-autofocus {...nameInput} />
      <TextInput
        label="Address"
        description="libvirt:DOMAIN, or qmp:SOCKET for plain QEMU. The default is the libvirt domain of the same name."
        placeholder={address}
        {...addressInput}
      />
    </ActionDialog>
  );
}
