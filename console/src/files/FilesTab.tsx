// SPDX-License-Identifier: Apache-2.0

import {
  Breadcrumbs,
  Checkbox,
  Group,
  NativeSelect,
  Pagination,
  Stack,
  Table,
  UnstyledButton,
} from "@mantine/core";
import { IconFile, IconFolderFilled, IconLink } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { diskPath, diskUrl, snapshotPath } from "../api/address";
import { ApiError, api, BASE_PATH, result, type Schemas } from "../api/client";
import { STATIC } from "../api/queries";
import { command, option } from "../format/command";
import { printable } from "../format/message";
import { timestamp } from "../format/units";
import { useRoleBlock } from "../shell/session";
import { SnapshotChoice, useSnapshotNames } from "../subject/SnapshotChoice";
import { disksOf, type Subject } from "../subject/subject";
import { EquivalentCommand } from "../ui/CommandLine";
import { Bytes, Card, DataTable } from "../ui/page";
import { useUrlState } from "../ui/state";
import { Empty, Loaded, Note, Warnings } from "../ui/states";
import { DownloadLink } from "./DownloadLink";

const PAGE = 200;

type Volume = Schemas["GuestVolume"];

/** A partition's number, with @DISK if the VM has several, or a logical volume's VG/LV. */
const volumeId = ({ partition, logicalVolume, disk }: Volume) =>
  `${partition ?? logicalVolume}${disk ? `@${disk}` : ""}`;

const diskOf = (id: string, otherwise: string) => id.split("@")[1] ?? otherwise;

function volumeFields(id: string): { partition?: number; volume?: string } {
  if (id === "") return {};
  return /^\d+(@|$)/.test(id) ? { partition: Number.parseInt(id, 10) } : { volume: id };
}

function volumeChoices(listing: Schemas["FileList"] | undefined, selected: string) {
  const automatic = listing?.root ? "As the guest mounts them" : "Automatic";
  // With a partition selected, the server reads only its disk and does not name that.
  const volumes = (listing?.volumes ?? [])
    .map((each) => (each.partition ? { ...each, disk: each.disk ?? diskOf(selected, "") } : each))
    .map((each) => ({
      value: volumeId(each),
      label: `${each.partition ? "Partition " : ""}${volumeId(each).replace("@", " of ")}: ${each.problem ?? each.type}`,
      disabled: each.problem !== null,
    }));
  const listed = selected === "" || volumes.some(({ value }) => value === selected);
  return [{ value: "", label: automatic }, ...volumes, ...(listed ? [] : [selected])];
}

/**
 * A VM's first disk stands for the VM, whose root file system may be on any of its disks. The VM
 * cannot be named if an unrelated disk has its name, because the server would read that disk.
 */
async function sourceOf({ disk, vm }: Subject): Promise<string> {
  if (!vm || disksOf(vm)[0] !== disk) return disk;
  const wholeVm = `${diskPath(disk).pool}/${vm.name}`;
  if (disksOf(vm).includes(wholeVm)) return wholeVm;
  try {
    await result(api.GET("/pools/{pool}/disks/{disk}", { params: { path: diskPath(wholeVm) } }));
    return disk;
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return wholeVm;
    throw error;
  }
}

function downloadUrl(
  disk: string,
  snapshot: string,
  volume: string,
  path: string,
  owners: boolean,
): string {
  const query = { path, ...volumeFields(volume), ...(owners ? { owners } : {}) };
  const fields = Object.entries(query).map(([name, value]) => [name, `${value}`]);
  const [, , pool, name] = diskUrl(diskOf(volume, disk)).split("/");
  return `${BASE_PATH}/pools/${pool}/disks/${name}/snapshots/${encodeURIComponent(snapshot)}/files/content?${new URLSearchParams(fields)}`;
}

function Entry({
  entry,
  href,
  owners,
  onOpen,
}: {
  entry: Schemas["FileEntry"];
  href: string;
  owners: boolean;
  onOpen: () => void;
}) {
  const name = printable(entry.name);
  const Icon = entry.folder ? IconFolderFilled : entry.kind === "link" ? IconLink : IconFile;
  return (
    <Table.Tr>
      <Table.Td>
        <Group gap="xs" wrap="nowrap">
          <Icon size={18} stroke={1.6} className="muted" aria-hidden style={{ flex: "none" }} />
          {entry.folder ? (
            <UnstyledButton className="name" fz="inherit" c="var(--accent)" onClick={onOpen}>
              <bdi>{name}</bdi>
            </UnstyledButton>
          ) : (
            <bdi className="grow">{name}</bdi>
          )}
        </Group>
      </Table.Td>
      <Table.Td className="number">
        {entry.kind === "file" ? (
          <Bytes value={entry.size} />
        ) : (
          <span className="muted">{entry.kind}</span>
        )}
      </Table.Td>
      <Table.Td className="wide-only">{entry.modified ? timestamp(entry.modified) : null}</Table.Td>
      <Table.Td className="number" w={60} py={4}>
        {(entry.folder || entry.kind === "file") && (
          <DownloadLink
            path={href}
            label={`Download ${name}${entry.folder || owners ? " as a tar archive" : ""}`}
          />
        )}
      </Table.Td>
    </Table.Tr>
  );
}

type BrowserProps = {
  title: string;
  /** In a pool or in a repository. */
  disk: string;
  snapshot: string;
  /** The fields that choose the snapshot. */
  children: ReactNode;
};

export function FileBrowser({ title, disk, snapshot, children }: BrowserProps) {
  const [params, change] = useUrlState();
  const volume = params.get("volume") ?? "";
  const owners = params.get("owners") === "yes";
  const folders = (params.get("path") ?? "").split("/").filter(Boolean);
  const page = Number(params.get("page")) || 1;
  const pathOf = (parts: string[]) => `/${parts.join("/")}`;
  const open = (parts: string[]) => change({ path: pathOf(parts), snapshot, page: "" }, "push");
  const path = pathOf(folders);
  const fields = volumeFields(volume);
  const query = useQuery({
    queryKey: ["files", disk, snapshot, volume, path, page],
    ...STATIC,
    queryFn: () =>
      result(
        api.GET("/pools/{pool}/disks/{disk}/snapshots/{snapshot}/files", {
          params: {
            path: snapshotPath(diskOf(volume, disk), snapshot),
            query: { path, ...fields, limit: PAGE, offset: (page - 1) * PAGE },
          },
        }),
      ),
  });
  const listing = query.data;
  const head = (
    <>
      <Table.Th>Name</Table.Th>
      <Table.Th className="number">Size</Table.Th>
      <Table.Th className="wide-only">Modified</Table.Th>
      <Table.Th className="number">Download</Table.Th>
    </>
  );
  return (
    <Card title={title}>
      <Stack className="padded">
        <Group align="flex-end">
          {children}
          {(volume !== "" || (listing && listing.volumes.length > 1)) && (
            <NativeSelect
              label="Volume"
              maw="100%"
              data={volumeChoices(listing, volume)}
              value={volume}
              onChange={(event) => change({ volume: event.target.value, path: "", page: "" })}
            />
          )}
        </Group>
        <Breadcrumbs separatorMargin={6} style={{ flexWrap: "wrap" }}>
          {["All files", ...folders].map((name, depth) => (
            <UnstyledButton
              key={pathOf(folders.slice(0, depth))}
              className="name"
              fz="inherit"
              py={4}
              c={depth < folders.length ? "var(--accent)" : undefined}
              onClick={() => open(folders.slice(0, depth))}
            >
              <bdi>{printable(name)}</bdi>
            </UnstyledButton>
          ))}
        </Breadcrumbs>
        {listing?.journal === "not-replayed" && (
          <Note tone="warn">
            The guest's journal could not be replayed, so its last changes may be missing.
          </Note>
        )}
        <Warnings of={listing?.warnings} />
        <Checkbox
          label="Keep the guest's owners and permissions"
          description="Downloads are then tar archives, with ACLs, extended attributes and hard links. Otherwise only whoever extracts an archive can read its files."
          checked={owners}
          onChange={(event) => change({ owners: event.currentTarget.checked ? "yes" : "" })}
        />
        <div className="muted small">
          A downloaded folder lacks device files, sockets, and file systems that are not in the
          snapshot.
        </div>
      </Stack>
      <Loaded query={query}>
        {({ files, total = 0 }) => (
          <>
            {files.length === 0 ? (
              <Empty title="This folder is empty" />
            ) : (
              <DataTable label="Files" head={head}>
                {files
                  .toSorted(
                    (a, b) => Number(b.folder) - Number(a.folder) || a.name.localeCompare(b.name),
                  )
                  .map((entry) => (
                    <Entry
                      key={entry.name}
                      entry={entry}
                      href={downloadUrl(
                        disk,
                        snapshot,
                        volume,
                        pathOf([...folders, entry.name]),
                        owners,
                      )}
                      owners={owners}
                      onOpen={() => open([...folders, entry.name])}
                    />
                  ))}
              </DataTable>
            )}
            {total > PAGE && (
              <Pagination
                className="padded"
                size="sm"
                withControls={false}
                total={Math.ceil(total / PAGE)}
                value={page}
                onChange={(next) => change({ page: `${next}` })}
              />
            )}
          </>
        )}
      </Loaded>
      <div className="padded">
        <EquivalentCommand
          text={command(
            "snapshot files",
            `${diskOf(volume, disk)}@${snapshot}`,
            path,
            option("--partition", fields.partition?.toString()),
            option("--volume", fields.volume),
          )}
        />
      </div>
    </Card>
  );
}

export function FilesTab({ subject }: { subject: Subject }) {
  const blocked = useRoleBlock("operator");
  const names = useSnapshotNames(subject);
  const source = useQuery({
    queryKey: ["files-source", subject.disk, subject.vm?.name],
    queryFn: () => sourceOf(subject),
  });
  const [params, change] = useUrlState();
  const snapshot = params.get("snapshot") ?? names.data?.[0] ?? "";
  if (blocked) {
    return (
      <Card>
        <Empty title="Files are guest data">{blocked}</Empty>
      </Card>
    );
  }
  return (
    <Loaded query={names}>
      {(names) =>
        names.length > 0 ? (
          <Loaded query={source}>
            {(disk) => (
              <FileBrowser title="Files in a snapshot" disk={disk} snapshot={snapshot}>
                <SnapshotChoice
                  label="Snapshot"
                  names={names}
                  value={snapshot}
                  onChange={(name) => change({ snapshot: name, page: "" })}
                />
              </FileBrowser>
            )}
          </Loaded>
        ) : (
          <Card>
            <Empty title="No snapshot to browse">Take a snapshot, and its files appear here.</Empty>
          </Card>
        )
      }
    </Loaded>
  );
}
