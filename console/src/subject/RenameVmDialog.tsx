// SPDX-License-Identifier: Apache-2.0
import { TextInput } from "@mantine/core";
import { useLocation } from "wouter";
import { vmUrl } from "../api/address";
import { api, result } from "../api/client";
import { command } from "../format/command";
import { ActionDialog } from "../ui/ActionDialog";
import { useText } from "../ui/state";

export function RenameVmDialog({ vm }: { vm: string }) {
  const [, navigate] = useLocation();
  const [name, nameInput] = useText(vm);
  async function run() {
    const { warnings } = await result(
      api.PUT("/vms/{vm}/name", { params: { path: { vm } }, body: { name } }),
    );
    navigate(vmUrl(name));
    return { text: `Renamed ${vm} to ${name}.`, warnings };
  }
  return (
    <ActionDialog
      title={`Rename ${vm}`}
      submitLabel="Rename"
      command={command("vm rename", vm, name)}
      ready={name !== vm}
      run={run}
    >
      <TextInput
        label="New name"
        description="Also renames its disks, and its libvirt domain, which must be off."
        required
        data-autofocus
        name="name"
        {...nameInput}
      />
    </ActionDialog>
  );
}
