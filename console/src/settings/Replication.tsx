// SPDX-License-Identifier: Apache-2.0

import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { diskUrl } from "../api/address";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { command } from "../format/command";
import { message } from "../format/message";
import { copyNoun, place, repositoryOf } from "../format/place";
import { count } from "../format/units";
import { copiesQuery } from "../protection/queries";
import { ActionButton } from "../ui/ActionButton";
import { ActionDialog } from "../ui/ActionDialog";
import { ActionItem, ActionMenu } from "../ui/ActionMenu";
import { LongList, problemsFirst } from "../ui/LongList";
import { perform } from "../ui/notices";
import { Card, Tag, Time } from "../ui/page";
import { Empty, Loaded, Note, Warnings } from "../ui/states";
import { ReplicateDialog } from "./ReplicateDialog";
import { nameOf } from "./SubjectChoice";

/** The replication of a disk or a VM to one destination. */
type Target = { what: string; to: string };

const sending = (to: string) => (repositoryOf(to) ? "backing up" : "replicating");

function StopDialog({ what, to }: Target) {
  async function run() {
    const { warnings } = await result(api.DELETE("/copies", { params: { query: { what, to } } }));
    return { text: `Stopped ${sending(to)} ${nameOf(what)} to ${place(to)}.`, warnings };
  }
  return (
    <ActionDialog
      title={`Stop ${sending(to)} ${nameOf(what)}`}
      submitLabel="Stop"
      destructive
      command={command("replica forget", what, to)}
      run={run}
    >
      <Note tone="warn">
        The {copyNoun(to)} in {place(to)} stays, and is no longer updated. The last snapshot that
        was sent is no longer held for it.
      </Note>
    </ActionDialog>
  );
}

async function compare({ what, to }: Target) {
  const {
    comparisons,
    ok,
    warnings = [],
  } = await result(longApi.POST("/copies/verify", { body: { what, to } }));
  const differences = comparisons
    .filter((each) => !each.equal)
    .flatMap((each) => [
      each.problem ?? `${each.disk}@${each.snapshot} differs from its ${copyNoun(to)}.`,
      ...(each.cure ? [each.cure] : []),
    ]);
  return {
    text: ok
      ? `The ${copyNoun(to)} in ${place(to)} equals ${nameOf(what)}@${comparisons[0]?.snapshot}.`
      : `The ${copyNoun(to)} in ${place(to)} could not be confirmed.`,
    failed: !ok,
    warnings: [...differences, ...warnings],
  };
}

type RowProps = Target & {
  copies: Schemas["Replica"][];
  /** The number of disks that a complete replica has. */
  disks: number;
  /** Further buttons. */
  children?: ReactNode;
};

/** Shows the state of the disk that is furthest behind. */
export function ReplicationRow({ what, to, copies, disks, children }: RowProps) {
  const name = nameOf(what);
  const problems = [...new Set(copies.flatMap(({ problem }) => problem ?? []))];
  const behind = Math.max(...copies.map((each) => each.behind));
  const omitted = Math.max(...copies.map((each) => each.omitted.length));
  const [taken] = copies.map((each) => each.baseCreated ?? "").sort();
  return (
    <li>
      <div className="grow">
        {what.startsWith("disk:") && (
          <>
            <Link className="name" href={diskUrl(name)}>
              {name}
            </Link>{" "}
            to{" "}
          </>
        )}
        <span className="name">{place(to)}</span>{" "}
        {problems.length > 0 ? (
          <Tag tone="bad">failed</Tag>
        ) : copies.some(({ away }) => away) ? (
          <Tag>away</Tag>
        ) : copies.length < disks ? (
          <Tag tone="warn">
            only {copies.length} of {disks} disks
          </Tag>
        ) : behind > 0 ? (
          <Tag tone="warn">{behind} behind</Tag>
        ) : (
          <Tag tone="good">has every snapshot</Tag>
        )}
        <div className="muted small">
          {taken ? (
            <>
              Snapshot taken <Time value={taken} />
            </>
          ) : (
            "No snapshot in common"
          )}{" "}
          ·{" "}
          {copies.every((each) => each.follows || each.followedElsewhere)
            ? "updated on every upkeep"
            : "updated only on request"}
          {omitted > 0 && ` · ${count(omitted, "snapshot")} on other branches not sent yet`}
        </div>
        {problems.map((problem) => (
          <Note key={problem} tone="bad">
            {message(problem)}
          </Note>
        ))}
      </div>
      {children}
      <ActionButton dialog={<ReplicateDialog what={what} to={to} />}>Update</ActionButton>
      <ActionMenu label={`More actions for the ${copyNoun(to)} of ${name} in ${place(to)}`}>
        <ActionItem onClick={() => perform(() => compare({ what, to }))}>Compare</ActionItem>
        <ActionItem destructive dialog={<StopDialog what={what} to={to} />}>
          {`Stop ${sending(to)}`}
        </ActionItem>
      </ActionMenu>
    </li>
  );
}

export function Replication() {
  const query = useQuery(copiesQuery);
  return (
    <>
      <Warnings of={query.data?.unreadablePools.map((each) => `${each.pool}: ${each.reason}`)} />
      <Card
        title="Replicas and backups"
        actions={
          <ActionButton variant="filled" dialog={<ReplicateDialog />}>
            Replicate
          </ActionButton>
        }
      >
        <Loaded query={query}>
          {({ copies }) =>
            copies.length === 0 ? (
              <Empty title="Nothing is replicated">
                A snapshot is lost with its pool. Replicate it to other storage.
              </Empty>
            ) : (
              <LongList
                noun="copies"
                rows={problemsFirst(copies).map((each) => [
                  `${each.disk} ${place(each.to)}`,
                  <ReplicationRow
                    key={`${each.disk} ${each.to}`}
                    what={`disk:${each.disk}`}
                    to={each.to}
                    copies={[each]}
                    disks={1}
                  />,
                ])}
              />
            )
          }
        </Loaded>
      </Card>
    </>
  );
}
