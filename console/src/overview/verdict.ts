// SPDX-License-Identifier: Apache-2.0
import type { Schemas } from "../api/client";
import { findingTitle } from "../format/finding";
import type { Row } from "./rows";

type Item = Schemas["AttentionItem"];

const LOSSES: Item["code"][] = ["disk-damaged", "disk-deleted", "domain-missing", "firmware-lost"];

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
