// SPDX-License-Identifier: Apache-2.0

import { Stack } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { command } from "../format/command";
import { message } from "../format/message";
import { CommandLine } from "../ui/CommandLine";
import { Details } from "../ui/Details";
import { Card, PageTitle, Tag } from "../ui/page";
import { Loaded, Note } from "../ui/states";
import { Members } from "./Members";
import { Migrations } from "./Migrations";
import { Owners } from "./Owners";
import { clusterQuery, clusterVmsQuery } from "./queries";

function NoCluster() {
  return (
    <Card title="This host is in no cluster">
      <Stack className="padded">
        <div>
          Hosts that share an NFS server or a CephFS can migrate VMs live, and take over the VMs of
          a failed host. Create the cluster here, then join two more hosts with the token that it
          prints.
        </div>
        <Details label="The command that creates it">
          <CommandLine text={command("cluster create", "--address", "IP")} />
        </Details>
      </Stack>
    </Card>
  );
}

function FailedVms() {
  const vms = useQuery(clusterVmsQuery).data ?? [];
  return vms
    .filter((vm) => vm.problem)
    .map((vm) => (
      <Note key={vm.id} tone="bad" role="alert" title={`VM ${vm.name} needs attention`}>
        {vm.problem}
      </Note>
    ));
}

export function ClusterPage() {
  const query = useQuery(clusterQuery);
  const status = query.data;
  const tag = status?.id && (
    <Tag tone={status.quorum ? "good" : "bad"}>{status.quorum ? "has a quorum" : "no quorum"}</Tag>
  );
  return (
    <>
      <PageTitle title="Cluster" tags={tag} />
      <Loaded query={query}>
        {(cluster) =>
          cluster.id === null ? (
            <NoCluster />
          ) : (
            <>
              {cluster.problem && (
                <Note tone="bad" role="alert" title={message(cluster.problem.detail)}>
                  {cluster.problem.cure}
                </Note>
              )}
              {cluster.quorum && <FailedVms />}
              <Members cluster={cluster} />
              <Migrations />
              <Owners />
            </>
          )
        }
      </Loaded>
    </>
  );
}
