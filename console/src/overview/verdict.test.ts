// SPDX-License-Identifier: Apache-2.0
import { expect, test } from "vitest";
import type { Schemas } from "../api/client";
import { domainRows, type Row, withExceptions } from "./rows";
import { trouble, worstFirst } from "./verdict";

const scratch = domainRows([{ name: "scratch" }]);
const web = scratch.map((row): Row => ({ ...row, kind: "vm", name: "web" }));
const problem = (code: string, subjectKind: string, subject: string) =>
  ({ code, subjectKind, subject, urgent: true, affects: [""] }) as Schemas["AttentionItem"];

test("a lost VM outranks other problems", () => {
  const items = [problem("pool-unavailable", "pool", "usb"), problem("disk-deleted", "vm", "web")];
  expect(worstFirst(items).map(({ subject }) => subject)).toEqual(["web", "usb"]);
});

test("only the rule of its own libvirt leaves a domain out", () => {
  const excepted = (libvirt: string) =>
    withExceptions(scratch, [{ libvirt, excepted: ["scratch"] }])[0]?.excepted;
  expect(["qemu:///system", "qemu:///session"].map(excepted)).toEqual([true, false]);
});

test("an incomplete restore is the trouble of the VMs that it affects", () => {
  const item = { ...problem("restore-incomplete", "destination", "vault"), affects: ["vm:web"] };
  expect(web.map((row) => trouble(row, [item]))).toEqual(["Restore incomplete"]);
});
