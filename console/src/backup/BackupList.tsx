// SPDX-License-Identifier: Apache-2.0
import { Button, Stack } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, result } from "../api/client";
import { count } from "../format/units";
import { ActionButton } from "../ui/ActionButton";
import { ActionItem, ActionMenu } from "../ui/ActionMenu";
import { Bytes, Card, Tag, Time } from "../ui/page";
import { Empty, Loaded, Warnings } from "../ui/states";
import {
  type Backup,
  DeleteBackupDialog,
  RestoreBackupDialog,
  TestBackupDialog,
} from "./backupDialogs";

/** How many of the newest backups of each VM are shown at first. */
const SHOWN = 3;

function BackupRow(props: { repository: string; backup: Backup }) {
  const { id, name, snapshot, taken, sizeBytes, keep, missingDisks } = props.backup;
  return (
    <li>
      <div className="grow">
        <span className="name">
          {name}@{snapshot}
        </span>{" "}
        {missingDisks.length > 0 && <Tag tone="warn">lacks {missingDisks.join(", ")}</Tag>}
        <div className="muted small">
          <Time value={taken} /> · <Bytes value={sizeBytes} /> · retention {keep ?? "all"} · ID{" "}
          {id.slice(0, 8)}
        </div>
      </div>
      <ActionButton needs="admin" dialog={<RestoreBackupDialog {...props} />}>
        Restore
      </ActionButton>
      <ActionMenu label={`More actions for ${name}@${snapshot}`}>
        <ActionItem needs="admin" dialog={<TestBackupDialog {...props} />}>
          Test boot
        </ActionItem>
        <ActionItem needs="admin" destructive dialog={<DeleteBackupDialog {...props} />}>
          Delete
        </ActionItem>
      </ActionMenu>
    </li>
  );
}

/** The backups of one VM or disk, newest first. */
function History({ repository, backups }: { repository: string; backups: Backup[] }) {
  const [expanded, setExpanded] = useState(false);
  const shown = expanded ? backups : backups.slice(0, SHOWN);
  return (
    <>
      {shown.map((each) => (
        <BackupRow key={each.id} repository={repository} backup={each} />
      ))}
      {shown.length < backups.length && (
        <li>
          <Button variant="default" size="xs" onClick={() => setExpanded(true)}>
            Show {count(backups.length - SHOWN, "older backup")} of {backups[0]?.name}
          </Button>
        </li>
      )}
    </>
  );
}

export function BackupList({ repository }: { repository: string }) {
  const query = useQuery({
    queryKey: ["backups", repository],
    // The provider bills each listing.
    refetchInterval: false,
    queryFn: () =>
      result(api.GET("/repositories/{repository}/backups", { params: { path: { repository } } })),
  });
  return (
    <Card title={`Backups in ${repository}`}>
      <Loaded query={query}>
        {({ backups, problems }) => (
          <>
            {problems.length > 0 && (
              <Stack className="padded">
                <Warnings of={problems} />
              </Stack>
            )}
            {backups.length === 0 ? (
              <Empty title="No backups">Choose Back up to write the first one.</Empty>
            ) : (
              <ul className="rows">
                {[...new Set(backups.map(({ name }) => name))].map((name) => (
                  <History
                    key={name}
                    repository={repository}
                    backups={backups.filter((each) => each.name === name).toReversed()}
                  />
                ))}
              </ul>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
