// SPDX-License-Identifier: Apache-2.0
import { Button, Group, Pagination } from "@mantine/core";
import { IconChevronDown, IconChevronRight } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { retention } from "../format/policy";
import { count, stateTime } from "../format/units";
import { backupsQuery } from "../protection/queries";
import { ActionButton } from "../ui/ActionButton";
import { ActionItem, ActionMenu } from "../ui/ActionMenu";
import { LongList, matches, SearchField } from "../ui/LongList";
import { Bytes, Card, Tag, Time } from "../ui/page";
import { useUrlState } from "../ui/state";
import { Empty, Loaded, Warnings } from "../ui/states";
import { BackupFiles } from "./BackupFiles";
import {
  type Backup,
  DeleteBackupDialog,
  HoldBackupDialog,
  RestoreBackupDialog,
  TestBackupDialog,
} from "./backupDialogs";

const PAGE = 25;

/** `backups` has the newest first. */
type Props = { repository: string; backups: Backup[] };

const address = ({ name, snapshot }: Backup) => `${name}@${snapshot}`;
/** Hosts that share a repository may each have a VM of one name. */
const owner = ({ name, sourceId }: Backup) => `${name} ${sourceId}`;
const searchText = (backup: Backup) =>
  [address(backup), stateTime(backup.taken), ...backup.disks].join(" ");

function Missing({ backup: { missingDisks } }: { backup: Backup }) {
  return missingDisks.length > 0 && <Tag tone="warn">lacks {missingDisks.join(", ")}</Tag>;
}

function BackupRow(props: { repository: string; backup: Backup }) {
  const [, change] = useUrlState();
  const { id, snapshot, taken, sizeBytes, disks, keptAs, hold } = props.backup;
  return (
    <li>
      <div className="grow">
        <span className="name">{stateTime(taken)}</span> <Missing backup={props.backup} />
        <div className="muted small">
          {snapshot} · {count(disks.length, "disk")}, <Bytes value={sizeBytes} /> · ID{" "}
          {id.slice(0, 8)}
          {keptAs.length > 0 && ` · kept as ${keptAs.join(", ")}`}
          {hold && ` (${hold})`}
        </div>
      </div>
      <Group gap="xs">
        <ActionButton needs="admin" dialog={<RestoreBackupDialog {...props} />}>
          Restore
        </ActionButton>
        <ActionButton needs="admin" onClick={() => change({ backup: id, page: "" }, "push")}>
          Files
        </ActionButton>
        <ActionMenu label={`More actions for ${address(props.backup)}`}>
          <ActionItem needs="admin" dialog={<TestBackupDialog {...props} />}>
            Test boot
          </ActionItem>
          <ActionItem needs="admin" dialog={<HoldBackupDialog {...props} />}>
            {typeof hold === "string" ? "Release" : "Hold"}
          </ActionItem>
          <ActionItem needs="admin" destructive dialog={<DeleteBackupDialog {...props} />}>
            Delete
          </ActionItem>
        </ActionMenu>
      </Group>
    </li>
  );
}

/** The backups of one VM or disk. */
function History({ repository, backups, all, alone }: Props & { all: Backup[]; alone: boolean }) {
  const [toggled, setOpen] = useState<boolean>();
  const open = toggled ?? alone;
  const [newest] = backups;
  if (!newest) return null;
  const hasNamesake = all.some(
    ({ name, sourceId }) => name === newest.name && sourceId !== newest.sourceId,
  );
  const title = hasNamesake ? `${newest.name} (ID ${newest.sourceId?.slice(0, 8)})` : newest.name;
  const Chevron = open ? IconChevronDown : IconChevronRight;
  return (
    <li>
      <div className="grow">
        <h3>
          {title} <Missing backup={newest} />
        </h3>
        <div className="muted small">
          Newest <Time value={newest.taken} /> · keeps {retention(newest.keep ?? "all")}
        </div>
      </div>
      <Button
        variant="default"
        size="xs"
        aria-expanded={open}
        aria-label={`${count(backups.length, "backup")} of ${title}`}
        rightSection={<Chevron size={14} />}
        onClick={() => setOpen(!open)}
      >
        {count(backups.length, "backup")}
      </Button>
      {open && (
        <div className="card" style={{ flexBasis: "100%" }}>
          <LongList
            noun={`backups of ${title}`}
            rows={backups.map((each) => [
              searchText(each),
              <BackupRow key={each.id} repository={repository} backup={each} />,
            ])}
          />
        </div>
      )}
    </li>
  );
}

function Backups({ repository, backups }: Props) {
  const [params, change] = useUrlState();
  const wanted = params.get("backup");
  const source = params.get("source");
  const [browsed, ambiguous] = backups.filter(
    (each) =>
      wanted === each.id || (wanted === address(each) && (!source || source === each.sourceId)),
  );
  if (browsed && !ambiguous) {
    return (
      <BackupFiles
        repository={repository}
        backup={browsed}
        history={backups.filter((each) => owner(each) === owner(browsed))}
      />
    );
  }
  const search = wanted ?? params.get("search") ?? "";
  const found = search
    ? backups.filter(
        (each) =>
          matches(searchText(each), search) || (search.length >= 8 && each.id.startsWith(search)),
      )
    : backups;
  const owners = [...new Set(found.map(owner))].reverse();
  const pages = Math.ceil(owners.length / PAGE);
  const page = Math.max(1, Math.min(pages, Number(params.get("page")) || 1));
  const field = (
    <SearchField
      label="Search backups"
      value={search}
      onChange={(search) => change({ search, backup: "", page: "" })}
    />
  );
  return (
    <Card title={`Backups in ${repository}`} actions={backups.length > 0 && field}>
      {backups.length === 0 ? (
        <Empty title="No backups">Choose Back up to write the first one.</Empty>
      ) : found.length === 0 ? (
        <Empty title="Nothing matches this search">Search by VM, disk, snapshot, date or ID.</Empty>
      ) : (
        <ul className="rows">
          {owners.slice((page - 1) * PAGE, page * PAGE).map((key) => (
            <History
              key={key}
              repository={repository}
              backups={found.filter((each) => owner(each) === key)}
              all={backups}
              alone={owners.length === 1}
            />
          ))}
        </ul>
      )}
      {pages > 1 && (
        <Pagination
          className="padded"
          size="sm"
          total={pages}
          value={page}
          withControls={false}
          onChange={(next) => change({ page: `${next}` }, "push")}
        />
      )}
    </Card>
  );
}

export function BackupList({ repository }: { repository: string }) {
  const query = useQuery(backupsQuery(repository));
  return (
    <Loaded query={query}>
      {({ backups, problems }) => (
        <>
          <Warnings of={problems} />
          <Backups repository={repository} backups={backups.toReversed()} />
        </>
      )}
    </Loaded>
  );
}
