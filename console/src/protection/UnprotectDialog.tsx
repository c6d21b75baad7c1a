// SPDX-License-Identifier: Apache-2.0
import { useQuery } from "@tanstack/react-query";
import { api, result } from "../api/client";
import { STATIC } from "../api/queries";
import { command } from "../format/command";
import { ActionDialog } from "../ui/ActionDialog";
import { Loaded } from "../ui/states";
import { ProtectionPlan, protectionNotice } from "./report";

export function UnprotectDialog({ vm }: { vm: string }) {
  const unprotect = (dryRun: boolean) =>
    result(api.DELETE("/protections/{vm}", { params: { path: { vm }, query: { dryRun } } }));
  const plan = useQuery({
    queryKey: ["unprotect-plan", vm],
    ...STATIC,
    gcTime: 0,
    queryFn: () => unprotect(true),
  });
  return (
    <ActionDialog
      title={`End the protection of ${vm}`}
      submitLabel="End protection"
      destructive
      command={command("vm protect", vm, "--off")}
      ready={plan.isSuccess}
      run={async () => protectionNotice(await unprotect(false), `Ended the protection of ${vm}.`)}
    >
      <div>Its snapshots, replicas and backups stay.</div>
      <Loaded query={plan}>{(report) => <ProtectionPlan report={report} />}</Loaded>
    </ActionDialog>
  );
}
