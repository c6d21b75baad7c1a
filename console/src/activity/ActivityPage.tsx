// SPDX-License-Identifier: Apache-2.0
import { PageTitle } from "../ui/page";
import { AuditLog } from "./AuditLog";
import { RunningWork } from "./RunningWork";

export function ActivityPage() {
  return (
    <>
      <PageTitle title="Activity" detail="What runs now, and who did what." />
      <RunningWork />
      <AuditLog />
    </>
  );
}
