// SPDX-License-Identifier: Apache-2.0
import type { Schemas } from "../api/client";
import { findingTitle } from "../format/finding";
import { count } from "../format/units";
import { exposure, isUnprotected, type Row, rowName } from "./rows";

type Item = Schemas["AttentionItem"];

export type Verdict = { tone: "bad" | "warn" | "good"; text: string };

const LOSSES: Item["code"][] = ["disk-damaged", "disk-deleted", "domain-missing", "firmware-lost"];
const NAMED = 3;

const isLoss = ({ urgent, code }: Item) => urgent && LOSSES.includes(code);
const severity = (item: Item) => Number(item.urgent) + Number(isLoss(item));

/** Losses, then other problems, then advice. */
export const worstFirst = (items: Item[]) => items.toSorted((a, b) => severity(b) - severity(a));

export function concerns(item: Item, row: Pick<Row, "kind" | "name" | "disks">): boolean {
  const affected = row.kind === "vm" && item.affects.includes(`vm:${row.name}`);
  if (item.code === "restore-incomplete") return affected;
  if (item.subjectKind !== "vm") return row.disks.includes(item.subject);
  return affected || (row.kind === "vm" && item.subject === row.name);
}

export const isLost = (row: Row, items: Item[]) =>
  items.some((item) => isLoss(item) && concerns(item, row));

export const hasFinding = (row: Row, items: Item[], code: Item["code"]) =>
  items.some((item) => item.code === code && concerns(item, row));

/** The title of a row's worst problem. */
export function trouble(row: Row, items: Item[]): string | undefined {
  const [item] = worstFirst(items.filter((each) => each.urgent && concerns(each, row)));
  return item ? findingTitle(item) : row.problem ? "Unavailable" : undefined;
}

function listed(names: string[]): string {
  const rest = names.length - NAMED;
  return names.slice(0, NAMED).join(", ") + (rest > 0 ? ` and ${rest} more` : "");
}

/**
 * What is wrong with the host, worst first, or else that all is well. Empty if there is nothing to judge.
 *
 * @param complete false while `rows` may lack domains or their exceptions
 */
export function verdicts(rows: Row[], items: Item[], complete: boolean): Verdict[] {
  const vms = rows.filter(({ kind }) => kind !== "disk");
  const lost = vms.filter((row) => isLost(row, items));
  const intact = vms.filter((row) => !row.excepted && !lost.includes(row));
  const problems = items.filter((item) => item.urgent && !lost.some((row) => concerns(item, row)));
  const found: Verdict[] = [];
  function add(tone: Verdict["tone"], some: Row[], state: string) {
    const text = `${count(some.length, "VM is", "VMs are")} ${state}: ${listed(some.map(rowName))}`;
    if (some.length > 0) found.push({ tone, text });
  }

  add("bad", lost, "damaged or missing");
  if (problems.length > 0) {
    const titles = listed([...new Set(worstFirst(problems).map(findingTitle))]);
    found.push({ tone: "bad", text: `${count(problems.length, "problem")}: ${titles}` });
  }
  if (!complete) return found;
  add("warn", intact.filter(isUnprotected), "not protected");
  add("warn", intact.filter(exposure), "not backed up to other storage");
  if (found.length > 0 || intact.length === 0) return found;
  return [
    { tone: "good", text: `No problems: ${count(intact.length, "VM is", "VMs are")} protected` },
  ];
}
