// SPDX-License-Identifier: Apache-2.0
import { expect, test } from "vitest";
import type { Schemas } from "../api/client";
import { domainRows, type Row, withExceptions } from "./rows";
import { trouble, verdicts } from "./verdict";

const scratch = domainRows([{ name: "scratch" }]);
const web = scratch.map(
  (row): Row => ({
    ...row,
    kind: "vm",
    name: "web",
    protection: { ...row.protection, keep: "7d" },
  }),
);
const rows = [...scratch, ...web];
const problem = (code: string, subjectKind: string, subject: string) =>
  ({ code, subjectKind, subject, urgent: true, affects: [""] }) as Schemas["AttentionItem"];

test("a lost VM outranks other problems, and those outrank an unprotected VM", () => {
  const items = [problem("pool-unavailable", "pool", "usb"), problem("disk-deleted", "vm", "web")];
  expect(verdicts(rows, items, true).map(({ text }) => text)).toEqual([
    "1 VM is damaged or missing: web",
    "1 problem: Pool unavailable",
    "1 VM is not protected: scratch",
  ]);
});

test("a domain is no problem if the rule of its own libvirt leaves it out", () => {
  const tone = (libvirt: string) =>
    verdicts(withExceptions(rows, [{ libvirt, excepted: ["scratch"] }]), [], true)[0]?.tone;
  expect(["qemu:///system", "qemu:///session"].map(tone)).toEqual(["good", "warn"]);
});

test("a host is not declared well before its domains are known", () => {
  expect(verdicts(web, [], false)).toEqual([]);
});

test("a VM whose protection has not resumed since its restore is not protected", () => {
  const stopped = web.map((row) => ({ ...row, protection: { ...row.protection, stopped: true } }));
  const item = { ...problem("restore-incomplete", "destination", "vault"), affects: ["vm:web"] };
  expect(verdicts(stopped, [item], true).map(({ text }) => text)).toEqual([
    "1 problem: Restore incomplete",
    "1 VM is not protected: web",
  ]);
  expect(stopped.map((row) => trouble(row, [item]))).toEqual(["Restore incomplete"]);
});
