// SPDX-License-Identifier: Apache-2.0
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
      />
      <Restores />
      <Replicas />
      <BootTests />
      <Checksums />
    </>
  );
}
