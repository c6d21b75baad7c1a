// SPDX-License-Identifier: Apache-2.0

import { SegmentedControl } from "@mantine/core";
import { diskUrl, vmUrl } from "../api/address";
import { FilesTab } from "../files/FilesTab";
import { MapTab } from "../map/MapTab";
import { ProtectionTab } from "../protection/ProtectionTab";
import { ServeTab } from "../serve/ServeTab";
import { TreeTab } from "../tree/TreeTab";
import { Links } from "../ui/page";
import { useUrlState } from "../ui/state";
import { disksOf, hasBackupsOnly, type Subject, subjectName } from "./subject";
import { TimelineTab } from "./TimelineTab";

/** The tabs that show one disk. The default is its snapshots. */
const DISK_TABS = new Map<string | undefined, typeof TreeTab>([
  ["map", MapTab],
  ["files", FilesTab],
  ["serving", ServeTab],
]);

export function SubjectTabs({ subject, tab }: { subject: Subject; tab: string | undefined }) {
  const { vm, disk } = subject;
  const [params, change] = useUrlState();
  const base = vm ? vmUrl(vm.name) : diskUrl(disk);
  const query = params.has("disk") ? `?disk=${encodeURIComponent(disk)}` : "";
  const href = (name?: string) => `${base}${name ? `/${name}` : ""}${query}`;
  const disks = vm ? disksOf(vm) : [];
  const DiskTab = DISK_TABS.get(tab) ?? TreeTab;
  const links: [string, string][] = [
    [href(), "Snapshots"],
    [href("map"), "Inside the disk"],
    [href("files"), "Files"],
  ];
  if (!vm?.mirrored) links.push([href("serving"), "Serving"]);
  if (vm) links.splice(1, 0, [href("timeline"), "Timeline"], [href("protection"), "Protection"]);
  // A VM with direct backups has nothing in a pool to show.
  const backupsOnly = vm && hasBackupsOnly(vm);
  const shown = backupsOnly && tab !== "protection" ? "timeline" : tab;
  return (
    <>
      <Links
        label={`Views of ${subjectName(subject)}`}
        current={href(shown)}
        links={backupsOnly ? links.slice(1, 3) : links}
      />
      {vm && tab === "protection" ? (
        <ProtectionTab vm={vm} />
      ) : vm && shown === "timeline" ? (
        <TimelineTab vm={vm} disk={disk} />
      ) : (
        <>
          {disks.length > 1 && (
            <div className="scroll">
              <SegmentedControl
                aria-label="Disk"
                data={disks}
                value={disk}
                onChange={(disk) => change({ disk, path: "", start: "", length: "", volume: "" })}
              />
            </div>
          )}
          <DiskTab key={disk} subject={subject} />
        </>
      )}
    </>
  );
}
