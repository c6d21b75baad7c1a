// SPDX-License-Identifier: Apache-2.0

import { useQuery } from "@tanstack/react-query";
import { poolsOf } from "../api/address";
import { vmQuery } from "../api/queries";
import { hasDamagedDisk } from "../format/finding";
import { problemText } from "../format/message";
import { count } from "../format/units";
import { Attention } from "../overview/Attention";
import { ProtectionSummary } from "../protection/ProtectionSummary";
import { vmStatusQuery } from "../protection/queries";
import { ReplaceDialog } from "../protection/ReplaceDialog";
import { RestoreDialog } from "../protection/RestoreDialog";
import { ActionButton } from "../ui/ActionButton";
import { Card, PageTitle } from "../ui/page";
import { useUrlState } from "../ui/state";
import { Empty, Loaded, Note } from "../ui/states";
import { CloneFamily } from "./CloneFamily";
import { SubjectTabs } from "./SubjectTabs";
import { disksOf, hasBackupsOnly } from "./subject";
import { StatusTag } from "./tags";
import { VmActions } from "./VmActions";

export function VmPage({ name, tab }: { name: string; tab: string | undefined }) {
  const [params] = useUrlState();
  const query = useQuery(vmQuery(name));
  const status = useQuery(vmStatusQuery(name));
  const vm = query.data;
  const disks = vm ? disksOf(vm) : [];
  const disk = disks.find((each) => each === params.get("disk")) ?? disks[0];
  const findings = status.data?.attention ?? [];
  const recorded = status.data?.row?.disks ?? disks;
  const excluded = vm && !hasDamagedDisk(findings) ? vm.excluded : [];
  const troubled =
    vm &&
    ["off", "unreachable"].includes(vm.status) &&
    (vm.problem || disks.length === 0 || findings.some(({ urgent }) => urgent));
  return (
    <>
      <PageTitle
        title={name}
        tags={vm && <StatusTag status={vm.status} />}
        detail={
          vm &&
          [
            vm.host && `on ${vm.host}`,
            vm.address.startsWith("qmp:")
              ? "without libvirt"
              : `libvirt domain ${vm.address.replace(/^libvirt:([^#]*#)?/, "")}`,
            vm.program,
            count(recorded.length, "disk") + (vm.mirrored ? " left in place" : ""),
          ]
            .filter(Boolean)
            .join(" · ")
        }
      >
        {troubled && (
          <ActionButton
            size="sm"
            needs="admin"
            dialog={
              <ReplaceDialog
                vm={name}
                destinations={[
                  ...(vm.mirrored && !hasBackupsOnly(vm) ? poolsOf(recorded) : []),
                  ...(status.data?.row?.protection.to ?? []),
                ]}
                mirrored={Boolean(vm.mirrored)}
              />
            }
          >
            Restore in place
          </ActionButton>
        )}
        {vm && <VmActions vm={vm} disk={disk} protection={status.data?.row?.protection} />}
      </PageTitle>
      <Loaded query={query}>
        {(vm) => (
          <>
            {vm.problem && (
              <Note tone="bad" title={problemText(vm.problem)}>
                {vm.cure}
              </Note>
            )}
            {excluded.length > 0 && (
              <Note tone="warn" title="Snapshots and reverts leave out these disks">
                {excluded.map((each) => each.source).join(", ")}
              </Note>
            )}
            <CloneFamily vm={vm} />
            <Loaded query={status}>
              {({ row, attention }) => (
                <>
                  {attention.length > 0 && <Attention items={attention} />}
                  {row && <ProtectionSummary row={row} vm={vm} />}
                </>
              )}
            </Loaded>
            {disk ? (
              <SubjectTabs subject={{ disk, vm }} tab={tab} />
            ) : recorded.length > 0 ? (
              <Card>
                <Empty
                  title={
                    vm.mirrored
                      ? `The ${hasBackupsOnly(vm) ? "metadata" : "mirrors"} of this VM cannot be read`
                      : "This VM cannot open its disks"
                  }
                >
                  <p>A replica or backup can replace them, also with an older state.</p>
                  <ActionButton
                    needs="admin"
                    dialog={
                      <RestoreDialog
                        vm={name}
                        id={vm.id}
                        location={status.data?.row?.newestReplica?.to}
                      />
                    }
                  >
                    Choose a state to restore
                  </ActionButton>
                </Empty>
              </Card>
            ) : (
              <Card>
                <Empty title="This VM has no disk in a pool">
                  Protect it, to mirror its disks or to move them into a pool.
                </Empty>
              </Card>
            )}
          </>
        )}
      </Loaded>
    </>
  );
}
