// SPDX-License-Identifier: Apache-2.0
import { api, result, type Schemas } from "../api/client";
import { ActionButton } from "../ui/ActionButton";
import { perform } from "../ui/notices";
import { Card, Tag } from "../ui/page";
import { AddHostDialog, MaintenanceDialog, TakeoverDialog } from "./hostDialogs";

type Member = Schemas["ClusterMember"];

async function endMaintenance(host: string) {
  const { warnings } = await result(
    api.DELETE("/hosts/{host}/maintenance", { params: { path: { host } } }),
  );
  return { text: `${host} is back in service.`, warnings };
}

function HostAction({ member: { name, alive, maintenance } }: { member: Member }) {
  if (!alive) {
    return (
      <ActionButton needs="admin" dialog={<TakeoverDialog host={name} />}>
        Take over
      </ActionButton>
    );
  }
  return maintenance ? (
    <ActionButton needs="admin" onClick={() => perform(() => endMaintenance(name))}>
      End maintenance
    </ActionButton>
  ) : (
    <ActionButton needs="admin" dialog={<MaintenanceDialog host={name} />}>
      Maintenance
    </ActionButton>
  );
}

function MemberRow({ member, quorum }: { member: Member; quorum: boolean }) {
  const etcdProblem = member.alive && member.etcdProblem;
  const facts = [
    member.address,
    member.role,
    member.voter && "votes",
    `Varve ${member.version}`,
    member.self && "serves this page",
  ];
  return (
    <li>
      <div className="grow">
        <span className="name">{member.name}</span>{" "}
        {quorum ? (
          <Tag tone={member.alive ? "good" : "bad"}>{member.alive ? "up" : "down"}</Tag>
        ) : (
          <Tag>unknown</Tag>
        )}{" "}
        {member.maintenance && <Tag tone="warn">maintenance</Tag>}{" "}
        {etcdProblem && <Tag tone="bad">etcd failing</Tag>}{" "}
        {member.storageProblem && <Tag tone="bad">no storage</Tag>}
        <div className="muted small">{facts.filter(Boolean).join(" · ")}</div>
        {etcdProblem && <div className="small">{etcdProblem}</div>}
        {member.storageProblem && <div className="small">{member.storageProblem}</div>}
      </div>
      {quorum && member.role === "host" && <HostAction member={member} />}
    </li>
  );
}

export function Members({ cluster: { members, quorum } }: { cluster: Schemas["ClusterStatus"] }) {
  const add = (
    <ActionButton
      needs="admin"
      blocked={!quorum && "This needs a quorum."}
      dialog={<AddHostDialog />}
    >
      Add host
    </ActionButton>
  );
  return (
    <Card title="Members" actions={add}>
      <ul className="rows">
        {members.map((member) => (
          <MemberRow key={member.id} member={member} quorum={quorum} />
        ))}
      </ul>
    </Card>
  );
}
