// SPDX-License-Identifier: Apache-2.0
import { expect, test } from "vitest";
import type { Schemas } from "../api/client";
import type { Row } from "../overview/rows";
import { poolsInUse, resultOf } from "./result";
import { inWords, ruleCommand, ruleRequest, SYSTEM_LIBVIRT, settingsOf } from "./rule";

const stored = {
  ...settingsOf(undefined),
  keep: "7d",
  to: ["a", "b"],
  away: ["a=14d", "b=7d"],
  destKeep: "30d",
  quiesce: true,
};

test.each([
  [{ bitmaps: true, quiesce: false }, "--unset quiesce --bitmaps"],
  [{ to: ["b"] }, "--to b --away b=7d"],
  [{ direct: true, bitmaps: true }, "--direct"],
  [{ direct: true }, "--no-bitmaps --direct"],
  [{ to: [] }, "--unset to --unset dest-keep --unset away"],
])("an edit of the rule sends only its changes: %j", (changes, options) => {
  const request = ruleRequest(SYSTEM_LIBVIRT, stored, { ...stored, ...changes });
  expect(ruleCommand(request)).toBe(`varve vm protect --all ${options}`);
});

test("the plan states the retention at the destinations", () => {
  expect(inWords(stored)).toContain("Keep 7 daily. Destinations keep 30 daily.");
  expect(inWords({ ...stored, to: [] })).not.toContain("Destinations");
});

test.each([
  ["repo::bucket", "repo::bucket", "backed up"],
  ["repo::usb", "repo::usb", "backed up"],
  ["repo::nas", "repo::nas", "repository nas is missing"],
  ["archive", "repo::nas", "backed up, but not to repository nas"],
])("a VM that is sent to %s under a rule for %s: %s", (own, destination, text) => {
  const row = {
    newestSnapshot: {},
    newestReplica: { behind: 0 },
    protection: { to: [own] },
  } as Row;
  const drives = [{ destination: "repo::usb", state: "away" } as Schemas["Drive"]];
  const repositories = [
    { name: "bucket", location: "s3:https://example.org/vms", freeBytes: null },
    { name: "usb", location: "/mnt/usb", freeBytes: null },
    { name: "nas", location: "/mnt/nas", freeBytes: null },
  ];
  expect(resultOf(row, [destination], { attention: [], drives }, repositories).text).toBe(text);
});

test("a rule's new pool is not shown as the place of existing mirrors", () => {
  expect(poolsInUse([{ disks: ["old/db"] }, { disks: ["old/web"] }], "new")).toEqual(["old"]);
  expect(poolsInUse([{ disks: [] }], "new")).toEqual(["new"]);
});
