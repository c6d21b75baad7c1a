// SPDX-License-Identifier: Apache-2.0

import { useQuery } from "@tanstack/react-query";
import { Link, Redirect, Route, Switch } from "wouter";
import { ActivityPage } from "../activity/ActivityPage";
import { leaving } from "../api/login";
import { sessionQuery } from "../api/queries";
import { BackupsPage } from "../backup/BackupsPage";
import { ClusterPage } from "../cluster/ClusterPage";
import { bridgeProblem } from "../cockpit/bridge";
import { cockpit } from "../cockpit/cockpit";
import { MenuBadge } from "../cockpit/MenuBadge";
import { Unreachable } from "../cockpit/Unreachable";
import { OverviewPage } from "../overview/OverviewPage";
import { ProtectionPage } from "../protection/ProtectionPage";
import { RunPage } from "../runs/RunPage";
import { RunsPage } from "../runs/RunsPage";
import { SettingsPage } from "../settings/SettingsPage";
import { DiskPage } from "../subject/DiskPage";
import { VmPage } from "../subject/VmPage";
import { Dialogs } from "../ui/dialogs";
import { Notices } from "../ui/notices";
import { Card, PageTitle } from "../ui/page";
import { Empty, Loaded } from "../ui/states";
import { Layout } from "./Layout";
import { Login } from "./Login";

export function App() {
  const session = useQuery(sessionQuery);
  const problem = bridgeProblem.useValue();
  if (leaving.useValue()) return null;
  // A restart of the server must not close an open dialog.
  if (problem === "access-denied" || (problem && !session.data))
    return <Unreachable denied={problem === "access-denied"} />;
  if (session.data === undefined) {
    return (
      <main>
        <Loaded query={session}>{() => null}</Loaded>
      </main>
    );
  }
  if (session.data === null) return <Login />;
  return (
    <Layout session={session.data}>
      <Switch>
        <Route path="/" component={OverviewPage} />
        <Route path="/vms/:vm/:tab?">
          {({ vm, tab }) => <VmPage key={vm} name={vm} tab={tab} />}
        </Route>
        <Route path="/disks/:pool/:disk/:tab?">
          {({ pool, disk, tab }) => (
            <DiskPage key={`${pool}/${disk}`} disk={`${pool}/${disk}`} tab={tab} />
          )}
        </Route>
        <Route path="/protection" component={ProtectionPage} />
        <Route path="/backups/:repository?">
          {({ repository }) => <BackupsPage repository={repository} />}
        </Route>
        <Route path="/runs" component={RunsPage} />
        <Route path="/runs/:id">{({ id }) => <RunPage key={id} id={id} />}</Route>
        <Route path="/cluster" component={ClusterPage} />
        <Route path="/activity" component={ActivityPage} />
        <Route path="/settings/:tab?">{({ tab }) => <SettingsPage tab={tab} />}</Route>
        <Route path="/login">
          <Redirect to="/" replace />
        </Route>
        <Route>
          <PageTitle title="Not found" />
          <Card>
            <Empty title="This page does not exist">
              <Link href="/">Go to the overview</Link>
            </Empty>
          </Card>
        </Route>
      </Switch>
      <Dialogs />
      <Notices />
      {cockpit && <MenuBadge />}
    </Layout>
  );
}
