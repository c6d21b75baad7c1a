// SPDX-License-Identifier: Apache-2.0
import { Button, NativeSelect } from "@mantine/core";
import { FileBrowser } from "../files/FilesTab";
import { stateTime } from "../format/units";
import { useUrlState } from "../ui/state";
import type { Backup } from "./backupDialogs";

type Props = {
  repository: string;
  backup: Backup /** All backups of its VM. */;
  history: Backup[];
};

export function BackupFiles({ repository, backup, history }: Props) {
  const [params, change] = useUrlState();
  const disk = backup.disks.find((each) => each === params.get("disk")) ?? backup.disks[0];
  // The first disk stands for the VM, whose root file system may be on any of its disks.
  const source = disk === backup.disks[0] ? backup.name : disk;
  const root = { path: "", volume: "", page: "", snapshot: "" };
  return (
    <FileBrowser
      title={`Files in a backup of ${backup.name}`}
      disk={`repo::${repository}/${source}`}
      snapshot={backup.id.slice(0, 8)}
    >
      <Button variant="default" onClick={() => change({ ...root, backup: "", disk: "" }, "push")}>
        All backups
      </Button>
      <NativeSelect
        label="Backup"
        maw="100%"
        data={history.map(({ id, taken, snapshot }) => ({
          value: id,
          label: `${stateTime(taken)} (${snapshot})`,
        }))}
        value={backup.id}
        onChange={(event) => change({ backup: event.target.value, page: "" })}
      />
      {backup.disks.length > 1 && (
        <NativeSelect
          label="Disk"
          data={backup.disks}
          value={disk}
          onChange={(event) => change({ ...root, disk: event.target.value })}
        />
      )}
    </FileBrowser>
  );
}
