// SPDX-License-Identifier: Apache-2.0
import { Button, Menu } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { Link } from "wouter";
import { vmUrl } from "../api/address";
import type { Schemas } from "../api/client";
import { isActive, operationsQuery } from "../api/operations";
import { schedulesQuery } from "../api/queries";
import { findingTitle } from "../format/finding";
import { place } from "../format/place";
import { interval, ownRetention, retention } from "../format/policy";
import { count } from "../format/units";
import { DriveRows, isAway } from "../overview/Drives";
import { domainRows, rowKey, rowName } from "../overview/rows";
import { hasFinding } from "../overview/verdict";
import { Part } from "../protection/ProtectionSummary";
import { repositoriesQuery } from "../protection/queries";
import { ActionButton } from "../ui/ActionButton";
import { ActionItem, ActionMenu } from "../ui/ActionMenu";
import { Details } from "../ui/Details";
import { Card, Tag, Time, type Tone } from "../ui/page";
import { Warnings } from "../ui/states";
import { BackUpHostDialog } from "./BackUpHostDialog";
import { DrillDialog } from "./drill";
import { RestoreHostDialog } from "./RestoreHostDialog";
import { poolsInUse, type Result, resultOf } from "./result";
import { domainName, type Rule, SYSTEM_LIBVIRT, settingsOf, values } from "./rule";
import { RemoveRuleDialog, RunRuleDialog } from "./ruleDialogs";

const FIRST = 8;
const ORDER: Tone[] = ["bad", "warn", "good"];

function Results({ results }: { results: Result[] }) {
  const [all, setAll] = useState(false);
  const sorted = results.toSorted((a, b) => ORDER.indexOf(a.tone) - ORDER.indexOf(b.tone));
  return (
    <li>
      <ul className="vm-results" aria-label="Result of each VM">
        {sorted.slice(0, all ? undefined : FIRST).map(({ row, tone, text }) => (
          <li key={rowKey(row)}>
            {row.kind === "vm" ? (
              <Link className="name" href={`${vmUrl(row.name)}/timeline`}>
                {row.name}
              </Link>
            ) : (
              <span className="name">{rowName(row)}</span>
            )}{" "}
            <Tag tone={tone}>{text}</Tag>{" "}
            {tone === "good" && row.newestSnapshot && (
              <span className="muted small">
                <Time value={row.newestSnapshot.created} />
              </span>
            )}
          </li>
        ))}
      </ul>
      {results.length > FIRST && (
        <Button variant="subtle" size="xs" onClick={() => setAll(!all)}>
          {all ? "Show fewer VMs" : `Show all ${results.length} VMs`}
        </Button>
      )}
    </li>
  );
}

/** The rule for all VMs: its last and next run, the result of each VM, and its drives. */
export function RuleCard({ rule, overview }: { rule: Rule; overview: Schemas["Overview"] }) {
  const { libvirt, excepted, skipped } = rule;
  const { pool, to, keep, destKeep, at, direct } = settingsOf(rule);
  const covered = new Set(rule.covered.map(({ vm }) => vm));
  const isCovered = ({ kind, name }: { kind: string; name: string }) =>
    kind === "vm" && covered.has(name);
  const rows = [
    ...overview.rows.filter(isCovered),
    ...domainRows(rule.pending.map((name) => ({ name: domainName(rule, name) }))),
  ];
  const repositories = useQuery(repositoriesQuery).data ?? [];
  // A rule lists only the domains that still exist.
  const missing = overview.rows.filter(
    (row) => !isCovered(row) && hasFinding(row, overview.attention, "domain-missing"),
  );
  const stopped = overview.attention.find(({ code }) => code === "upkeep-stopped");
  const results = [...missing, ...rows].map((row) => resultOf(row, to, overview, repositories));
  const stored = useQuery(schedulesQuery).data;
  const schedules = stored?.schedules.filter(isCovered) ?? [];
  const last = [
    ...schedules.flatMap((each) => each.last ?? []),
    ...rows.flatMap((row) => row.newestSnapshot?.created ?? []),
  ]
    .sort()
    .at(-1);
  const [next] = schedules.flatMap((each) => each.next ?? []).sort();
  const every = schedules.find((each) => each.keep === keep)?.every;
  const busy =
    useQuery(operationsQuery).data?.some(
      (each) => isActive(each) && each.command[0] === "backUpHost",
    ) && "Wait until the previous run has finished.";
  const others = [...excepted.map((name) => `${name}: left out`), ...skipped];
  const directVms = rule.covered.filter((each) => values(each, "direct").length > 0);
  const pools = poolsInUse(
    rows.filter(({ name }) => !directVms.some(({ vm }) => vm === name)),
    direct ? undefined : pool,
  );
  const preset = {
    source:
      to.find((each) => !isAway(each, overview.drives)) ??
      (pools.includes(pool) ? pool : (pools[0] ?? to[0])),
    libvirt,
  };
  const actions = (
    <>
      <ActionButton
        needs="admin"
        blocked={busy || (rows.length === 0 && "The rule covers no VM.")}
        dialog={<RunRuleDialog rule={rule} rows={rows} drives={overview.drives} />}
      >
        Back up now
      </ActionButton>
      <ActionButton needs="admin" dialog={<BackUpHostDialog libvirt={libvirt} />}>
        Edit
      </ActionButton>
      <ActionMenu label="More actions for the backups">
        <ActionItem needs="admin" dialog={<DrillDialog {...preset} />}>
          Run a drill
        </ActionItem>
        <ActionItem needs="admin" dialog={<RestoreHostDialog {...preset} />}>
          Restore a host
        </ActionItem>
        <Menu.Divider />
        <ActionItem needs="admin" destructive dialog={<RemoveRuleDialog libvirt={libvirt} />}>
          Stop the backups
        </ActionItem>
      </ActionMenu>
    </>
  );
  return (
    <Card title="Backups of this host" actions={actions}>
      <dl className="summary">
        <Part
          label="Last run"
          setting={`${results.filter(({ tone }) => tone !== "bad").length} of ${count(results.length, "VM")} without problems`}
        >
          {last && (
            <Link href="/runs">
              <Time value={last} />
            </Link>
          )}
        </Part>
        <Part
          label="Next run"
          setting={[every && `every ${interval(every)}`, at && `at ${at}`]
            .filter(Boolean)
            .join(" ")}
        >
          {stopped ? (
            <Tag tone="warn">{findingTitle(stopped)}</Tag>
          ) : !stored ? (
            "–"
          ) : (
            next &&
            (Date.parse(next) > Date.parse(overview.time) ? <Time value={next} /> : "due now")
          )}
        </Part>
        <Part
          label="Stored in"
          setting={`${ownRetention({ keep, destKeep }, direct)}${!direct && destKeep && destKeep !== keep ? `; destinations keep ${retention(destKeep)}` : ""}`}
        >
          {[...pools.map((each) => `pool ${each}`), ...to.map(place)].join(", ")}
        </Part>
        {libvirt !== SYSTEM_LIBVIRT && (
          <Part label="libvirt" setting="">
            {libvirt.replace(/\?.*/, "")}
          </Part>
        )}
      </dl>
      <ul className="rows">
        {rule.problem && (
          <li>
            <Warnings of={[rule.problem]} />
          </li>
        )}
        {results.length > 0 && <Results results={results} />}
        {others.length > 0 && (
          <li>
            <Details label={`${count(others.length, "VM")} outside this rule`}>
              {others.join("; ")}
            </Details>
          </li>
        )}
        <DriveRows drives={overview.drives.filter(({ destination }) => to.includes(destination))} />
      </ul>
    </Card>
  );
}
