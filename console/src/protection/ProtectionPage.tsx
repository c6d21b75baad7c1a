// SPDX-License-Identifier: Apache-2.0

import { useQuery } from "@tanstack/react-query";
import { LastDrill } from "../host/drill";
import { RestoreHostDialog } from "../host/RestoreHostDialog";
import { ActionButton } from "../ui/ActionButton";
import { PageTitle } from "../ui/page";
import { Warnings } from "../ui/states";
import { BootTests } from "./BootTests";
import { Checksums } from "./Checksums";
import { copiesQuery } from "./queries";
import { Replicas } from "./Replicas";
import { Restores } from "./Restores";

export function ProtectionPage() {
  const unreadable = useQuery(copiesQuery).data?.unreadablePools;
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
      <Warnings of={unreadable?.map(({ reason }) => reason)} />
      <Restores />
      <LastDrill />
      <Replicas />
      <BootTests />
      <Checksums />
    </>
  );
}
