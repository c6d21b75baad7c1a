// SPDX-License-Identifier: Apache-2.0

import { useQuery } from "@tanstack/react-query";
import { Link } from "wouter";
import { result } from "../api/client";
import { longApi } from "../api/operations";
import { overviewQuery } from "../api/queries";
import { message } from "../format/message";
import { size, timestamp } from "../format/units";
import { DrillDialog } from "../host/drill";
import { RestoreHostDialog } from "../host/RestoreHostDialog";
import { isAway } from "../overview/Drives";
import { repositoriesQuery } from "../protection/queries";
import { useRoleBlock } from "../shell/session";
import { ActionButton } from "../ui/ActionButton";
import { ActionItem, ActionMenu } from "../ui/ActionMenu";
import { perform } from "../ui/notices";
import { Card, PageTitle, Tag } from "../ui/page";
import { Empty, Loaded, Note } from "../ui/states";
import { BackupList } from "./BackupList";
import {
  BackUpDialog,
  CheckDialog,
  RemoveDialog,
  type Repository,
  RepositoryDialog,
  repositoryUrl,
} from "./repositoryDialogs";

async function extendLocks(repository: string) {
  const params = { path: { repository } };
  const { warnings } = await result(longApi.POST("/repositories/{repository}/lock", { params }));
  return { text: `All objects of ${repository} are locked.`, warnings };
}

function RepositoryRow({ repository }: { repository: Repository }) {
  const { name, location, lock, lockedUntil, rate, asOf, problem, verification } = repository;
  const readOnly = asOf && "It shows an earlier state, and is read-only.";
  return (
    <li>
      <div className="grow">
        <Link className="name" href={repositoryUrl(name)}>
          {name}
        </Link>{" "}
        {asOf && <Tag tone="info">as of {timestamp(asOf)}</Tag>}
        {lock && !asOf && <Tag tone={problem ? "bad" : "good"}>Object Lock {lock}</Tag>}
        <div className="muted small">
          {location}
          {lockedUntil && ` · locked until ${timestamp(lockedUntil)}`}
          {repository.freeBytes != null && ` · ${size(repository.freeBytes)} free`}
          {repository.fullAt && ` · full by ${timestamp(repository.fullAt)}`}
          {repository.autoPrune && " · pruned automatically"}
          {verification.last && ` · last verification ${timestamp(verification.last)}`}
          {verification.allSince && `; all data was read since ${timestamp(verification.allSince)}`}
          {rate > 0 && ` · at most ${size(rate)}/s`}
        </div>
        {problem && <Note tone="bad">{message(problem)}</Note>}
        {verification.damaged.length > 0 && (
          <Note tone="bad">Damaged backups: {verification.damaged.join(", ")}</Note>
        )}
      </div>
      <ActionButton needs="admin" blocked={readOnly} dialog={<BackUpDialog repository={name} />}>
        Back up
      </ActionButton>
      <ActionButton needs="admin" dialog={<CheckDialog repository={name} />}>
        Check
      </ActionButton>
      <ActionMenu label={`More actions for ${name}`}>
        <ActionItem needs="admin" dialog={<DrillDialog source={`repo::${name}`} />}>
          Run a drill
        </ActionItem>
        <ActionItem needs="admin" dialog={<RepositoryDialog known={repository} />}>
          Change
        </ActionItem>
        <ActionItem
          needs="admin"
          blocked={readOnly || (!lock && "It has no period for Object Lock.")}
          onClick={() => perform(() => extendLocks(name))}
        >
          Extend the locks
        </ActionItem>
        <ActionItem needs="admin" destructive dialog={<RemoveDialog repository={name} />}>
          Remove
        </ActionItem>
      </ActionMenu>
    </li>
  );
}

function Repositories({ selected }: { selected: string | undefined }) {
  const query = useQuery(repositoriesQuery);
  const name = selected ?? query.data?.[0]?.name;
  const drives = useQuery({ ...overviewQuery(true), refetchInterval: false }).data?.drives ?? [];
  const away = isAway(
    `repo::${name}`,
    drives.filter(({ path }) => path),
  );
  const add = (
    <ActionButton needs="admin" variant="filled" dialog={<RepositoryDialog />}>
      Add repository
    </ActionButton>
  );
  return (
    <>
      <Card title="Repositories" actions={add}>
        <Loaded query={query}>
          {(repositories) =>
            repositories.length === 0 ? (
              <Empty title="No repositories">
                Add an S3 bucket or a directory, to write backups to it or to restore from it. The{" "}
                <Link href="/">overview</Link> shows the nightly backups of this host.
              </Empty>
            ) : (
              <ul className="rows">
                {repositories.map((each) => (
                  <RepositoryRow key={each.name} repository={each} />
                ))}
              </ul>
            )
          }
        </Loaded>
      </Card>
      {away ? (
        <Card>
          <Empty title={`The drive of ${name} is away`}>
            Mount it and reload this page to see its backups.
          </Empty>
        </Card>
      ) : (
        name && <BackupList key={name} repository={name} />
      )}
    </>
  );
}

export function BackupsPage({ repository }: { repository: string | undefined }) {
  const blocked = useRoleBlock("admin");
  return (
    <>
      <PageTitle title="Backups" detail="Encrypted copies of VMs, which restic can also restore.">
        <ActionButton
          size="sm"
          needs="admin"
          dialog={<RestoreHostDialog source={repository && `repo::${repository}`} />}
        >
          Restore a host
        </ActionButton>
      </PageTitle>
      {blocked ? (
        <Card>
          <Empty title="Repositories are hidden">{blocked}</Empty>
        </Card>
      ) : (
        <Repositories selected={repository} />
      )}
    </>
  );
}
