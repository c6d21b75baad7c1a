// SPDX-License-Identifier: Apache-2.0

import { Links, PageTitle } from "../ui/page";
import { Hooks } from "./Hooks";
import { Pools } from "./Pools";
import { Replication } from "./Replication";
import { Schedules } from "./Schedules";
import { Tokens } from "./Tokens";

const POOLS = { id: "pools", label: "Pools", Content: Pools };
const TABS = [
  POOLS,
  { id: "schedules", label: "Schedules", Content: Schedules },
  { id: "replication", label: "Replication", Content: Replication },
  { id: "hooks", label: "Hooks", Content: Hooks },
  { id: "tokens", label: "Tokens", Content: Tokens },
];

export function SettingsPage({ tab }: { tab: string | undefined }) {
  const { id, Content } = TABS.find((each) => each.id === tab) ?? POOLS;
  return (
    <>
      <PageTitle title="Settings" />
      <Links
        label="Settings"
        current={`/settings/${id}`}
        links={TABS.map((each) => [`/settings/${each.id}`, each.label])}
      />
      <Content />
    </>
  );
}
