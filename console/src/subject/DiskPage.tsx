// SPDX-License-Identifier: Apache-2.0
import { Menu } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { diskQuery } from "../api/queries";
import { problemText } from "../format/message";
import { count, size } from "../format/units";
import { MoveDialog } from "../relocate/relocateDialogs";
import { ReplicateDialog } from "../settings/ReplicateDialog";
import { ScheduleDialog } from "../settings/ScheduleDialog";
import { ActionButton } from "../ui/ActionButton";
import { ActionItem, ActionMenu } from "../ui/ActionMenu";
import { PageTitle, Tag } from "../ui/page";
import { Loaded, Note } from "../ui/states";
import { DeleteDiskDialog } from "./DeleteDialog";
import { SubjectTabs } from "./SubjectTabs";
import { TakeButton } from "./TakeDialog";

function DiskActions({ disk }: { disk: string }) {
  const what = `disk:${disk}`;
  return (
    <>
      <ActionButton size="sm" dialog={<ReplicateDialog what={what} disks={[disk]} />}>
        Replicate
      </ActionButton>
      <ActionButton size="sm" dialog={<ScheduleDialog what={what} />}>
        Schedule
      </ActionButton>
      <TakeButton subject={{ disk }} />
      <ActionMenu size="sm" label={`More actions for ${disk}`}>
        <ActionItem dialog={<MoveDialog subject={{ disk }} />}>Move to another pool</ActionItem>
        <Menu.Divider />
        <ActionItem destructive dialog={<DeleteDiskDialog disk={disk} />}>
          Delete disk
        </ActionItem>
      </ActionMenu>
    </>
  );
}

export function DiskPage({ disk, tab }: { disk: string; tab: string | undefined }) {
  const query = useQuery(diskQuery(disk));
  const found = query.error ? undefined : query.data;
  const facts = found && [
    size(found.size),
    count(found.depth, "layer"),
    found.clonedFrom && `clone of ${found.clonedFrom}`,
    found.owner && `in use on ${found.owner.host}`,
  ];
  return (
    <>
      <PageTitle
        title={disk}
        tags={found && <Tag>{found.poolKind} storage</Tag>}
        detail={facts?.filter(Boolean).join(" · ")}
      >
        {found && <DiskActions disk={disk} />}
      </PageTitle>
      {found?.problem && <Note tone="bad">{problemText(found.problem)}</Note>}
      {query.error && !query.data ? (
        <Loaded query={query}>{() => null}</Loaded>
      ) : (
        <SubjectTabs subject={{ disk }} tab={tab} />
      )}
    </>
  );
}
