// SPDX-License-Identifier: Apache-2.0
import { PageTitle } from "../ui/page";
import { BootTests } from "./BootTests";
import { Checksums } from "./Checksums";
import { Restores } from "./Restores";

export function ProtectionPage() {
  return (
    <>
      <PageTitle
        title="Protection"
        detail="Check that snapshots are intact and boot, and restore a lost VM."
      />
      <Checksums />
      <BootTests />
      <Restores />
    </>
  );
}
