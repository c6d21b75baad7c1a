// SPDX-License-Identifier: Apache-2.0
import type { Schemas } from "../api/client";
import { repositoryOf } from "./place";
import { sentence } from "./units";

/** Only the codes that do not read well as words. */
const TITLES: Partial<Record<Schemas["FindingCode"], string>> = {
  "alert-undelivered": "Alert not delivered",
  "chain-changed": "Changed by another program",
  "chain-near-limit": "Too many layers",
  "definition-withheld": "Parts of the definition withheld",
  "definition-wrong": "Wrong VM definition",
  "destination-loss": "Data lost at a destination",
  "disk-displaced": "Disk replaced",
  "disk-uncovered": "Disk not protected",
  "domain-missing": "Missing in libvirt",
  "foreign-overlay": "Overlay from another program",
  "foreign-snapshot": "Snapshot from another program",
  "history-thinned": "Snapshots deleted early",
  "hypervisor-unreachable": "libvirt does not respond",
  "nobody-notified": "No alerts set up",
  "prune-advised": "Unused backup data",
  "prune-blocked": "Repository not pruned",
  "snapshot-written": "Snapshot changed by another program",
  "start-unguarded": "VM starts are not checked",
  "upkeep-stopped": "Schedules are not running",
};

/** For a finding about a repository. */
const BACKUP_TITLES: typeof TITLES = {
  "replica-behind": "Backup behind",
  "replica-retention": "Backup retention",
  "replication-failed": "Backup failed",
};

export function findingTitle({ code, destination }: Schemas["AttentionItem"]): string {
  const isBackup = repositoryOf(destination ?? "");
  return (isBackup && BACKUP_TITLES[code]) || (TITLES[code] ?? sentence(code));
}

/** True if a disk is damaged. The warnings about its files then only repeat that finding. */
export function hasDamagedDisk(findings: Schemas["AttentionItem"][]): boolean {
  return findings.some(({ code }) => code === "disk-damaged");
}
