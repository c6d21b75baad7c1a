// SPDX-License-Identifier: Apache-2.0

import { Menu } from "@mantine/core";
import { IconPlayerPlay, IconPower, IconShield } from "@tabler/icons-react";
import { result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { MigrateDialog } from "../cluster/MigrateDialog";
import { ProtectDialog } from "../protection/ProtectDialog";
import { UnprotectDialog } from "../protection/UnprotectDialog";
import { FirstSnapshotDialog } from "../relocate/FirstSnapshotDialog";
import { MoveDialog, ReleaseVmDialog } from "../relocate/relocateDialogs";
import { ActionButton } from "../ui/ActionButton";
import { ActionItem, ActionMenu } from "../ui/ActionMenu";
import { perform } from "../ui/notices";
import { DeleteVmDialog } from "./DeleteDialog";
import { FlattenVmDialog } from "./FlattenVmDialog";
import { RenameVmDialog } from "./RenameVmDialog";
import { ResetVmDialog } from "./ResetVmDialog";
import { StopVmDialog } from "./StopVmDialog";
import { hasBackupsOnly, isRunning } from "./subject";
import { TakeButton } from "./TakeDialog";
import { VmExpiryDialog } from "./VmExpiryDialog";

type Vm = Schemas["Vm"];

async function start(vm: string) {
  const { warnings } = await result(longApi.POST("/vms/{vm}/start", { params: { path: { vm } } }));
  return { text: `Started ${vm}.`, warnings };
}

function PowerButton({ vm }: { vm: Vm }) {
  const blocked =
    vm.address.startsWith("qmp:") &&
    "Varve starts and stops only libvirt domains. Use the program that runs this VM.";
  return isRunning({ vm }) ? (
    <ActionButton
      size="sm"
      blocked={blocked}
      leftSection={<IconPower size={16} />}
      dialog={<StopVmDialog vm={vm.name} />}
    >
      Stop
    </ActionButton>
  ) : (
    <ActionButton
      size="sm"
      blocked={blocked}
      leftSection={<IconPlayerPlay size={16} />}
      onClick={() => perform(() => start(vm.name))}
    >
      Start
    </ActionButton>
  );
}

type Props = {
  vm: Vm;
  /** The disk that the page shows, if the VM has one in a pool. */
  disk: string | undefined;
  /** Undefined while it loads. */
  protection: Schemas["Protection"] | undefined;
};

export function VmActions({ vm, disk, protection }: Props) {
  const { name, host } = vm;
  const running = isRunning({ vm });
  const isSetUp = Boolean(protection?.keep || protection?.to.length || protection?.testBoot);
  return (
    <>
      <PowerButton vm={vm} />
      <ActionButton
        size="sm"
        needs="admin"
        blocked={!protection && "Its current protection has not been loaded."}
        leftSection={<IconShield size={16} />}
        dialog={<ProtectDialog vm={vm} current={protection} />}
      >
        Protect
      </ActionButton>
      {vm.direct && (
        <ActionButton size="sm" needs="admin" dialog={<FirstSnapshotDialog given={name} />}>
          Adopt
        </ActionButton>
      )}
      {disk && <TakeButton subject={{ disk, vm }} />}
      <ActionMenu size="sm" label={`More actions for ${name}`}>
        {host ? (
          <ActionItem
            blocked={!running && "Only a running VM migrates."}
            dialog={<MigrateDialog vm={name} from={host} />}
          >
            Migrate
          </ActionItem>
        ) : (
          <ActionItem needs="admin" dialog={<RenameVmDialog vm={name} />}>
            Rename VM
          </ActionItem>
        )}
        {disk && !hasBackupsOnly(vm) && (
          <ActionItem dialog={<MoveDialog subject={{ disk, vm }} />}>
            {vm.mirrored ? "Move its mirrors" : "Move to another pool"}
          </ActionItem>
        )}
        {disk && !vm.mirrored && (
          <ActionItem dialog={<FlattenVmDialog vm={name} />}>Flatten</ActionItem>
        )}
        {vm.origin?.linked && (
          <ActionItem dialog={<ResetVmDialog vm={name} origin={vm.origin} />}>
            Reset clone
          </ActionItem>
        )}
        {vm.origin?.expires && (
          <ActionItem dialog={<VmExpiryDialog vm={name} />}>Change expiry</ActionItem>
        )}
        <Menu.Divider />
        {isSetUp && (
          <ActionItem destructive needs="admin" dialog={<UnprotectDialog vm={name} />}>
            End protection
          </ActionItem>
        )}
        {!vm.mirrored && (
          <ActionItem destructive needs="admin" dialog={<ReleaseVmDialog vm={name} />}>
            Release from Varve
          </ActionItem>
        )}
        <ActionItem
          destructive
          blocked={running && !vm.mirrored && !vm.origin && "Stop it first."}
          dialog={<DeleteVmDialog vm={vm} />}
        >
          {hasBackupsOnly(vm) ? "Unregister" : vm.mirrored ? "Delete its mirrors" : "Delete VM"}
        </ActionItem>
      </ActionMenu>
    </>
  );
}
