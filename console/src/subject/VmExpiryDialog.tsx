// SPDX-License-Identifier: Apache-2.0
import { TextInput } from "@mantine/core";
import { api, result } from "../api/client";
import { command, option } from "../format/command";
import { ActionDialog } from "../ui/ActionDialog";
import { useText } from "../ui/state";

export function VmExpiryDialog({ vm }: { vm: string }) {
  const [expires, expiresInput] = useText("");
  async function run() {
    const done = await result(
      api.PUT("/vms/{vm}/expiry", { params: { path: { vm } }, body: { expires } }),
    );
    return {
      text: done.expires ? `Changed the expiry of ${vm}.` : `${vm} no longer expires.`,
      warnings: done.warnings,
    };
  }
  return (
    <ActionDialog
      title={`Change when ${vm} expires`}
      submitLabel="Change"
      command={command("vm set", vm, option("--expires", expires || "TIME"))}
      run={run}
    >
      <TextInput
        label="Expires"
        description="Such as 4h or 7d. After “never”, it cannot get an expiry again."
        required
        data-autofocus
        name="expires"
        {...expiresInput}
      />
    </ActionDialog>
  );
}
