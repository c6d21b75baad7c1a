// SPDX-License-Identifier: Apache-2.0

import { LastDrill } from "../host/drill";
import { RestoreHostDialog } from "../host/RestoreHostDialog";
import { ActionButton } from "../ui/ActionButton";
import { PageTitle } from "../ui/page";
import { BootTests } from "./BootTests";
import { Checksums } from "./Checksums";
import { Replicas } from "./Replicas";
import { Restores } from "./Restores";

export function ProtectionPage() {
  return (
    <>
      <PageTitle
        title="Protection"
        detail="Restore a lost VM, and check that snapshots boot and are intact."
      >
        <ActionButton size="sm" needs="admin" dialog={<RestoreHostDialog />}>
          Restore a host
        </ActionButton>
      </PageTitle>
      <Restores />
      <LastDrill />
      <Replicas />
      <BootTests />
      <Checksums />
    </>
  );
}
