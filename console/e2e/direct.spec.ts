// SPDX-License-Identifier: Apache-2.0
// The recommended set-up: direct backups from an empty home.
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { findings } from "./findings";
import { Libvirt } from "./libvirt";
import { button, choose, dialog, notices, plan, submit, test } from "./site";

let libvirt: Libvirt;
/** On another file system than the images. */
let drive: string;

test.beforeAll(async () => {
  libvirt = new Libvirt();
  drive = mkdtempSync("/dev/shm/varve-drive-");
  await libvirt.start();
  for (const name of ["mail", "web"]) await libvirt.define(name);
});

test.afterAll(async () => {
  await libvirt.remove();
  rmSync(drive, { recursive: true, force: true });
});

const qemuIo = (command: string) =>
  execFileSync("/usr/bin/qemu-io", ["-c", command, join(libvirt.folder, "images/web.qcow2")]);

test("the dialog sets up direct backups, which survive a restore, an adoption and a release", async ({
  page,
  site,
}) => {
  test.slow();
  const region = (name: string) => page.getByRole("region", { name, exact: true });
  const card = region("Backups of this host");

  await page.goto(await site.start("console", "--home", site.home));
  await region("Get started").getByRole("button").first().click();
  await page.getByLabel("Directory").fill(drive);
  for (const label of [/^Password/, /^Repeat/])
    await page.getByLabel(label).fill("correct-horse-battery");
  await page.getByText("More settings").click();
  await expect(page.getByLabel("Pool for the mirrors")).toBeHidden();
  await page.getByLabel("libvirt connection").fill(libvirt.uri);
  await page.getByText("More settings").click();
  await expect(dialog(page).locator("button[type=submit]")).toBeDisabled();
  await page.getByLabel("I have stored the password").check();
  await plan(page, "Back up all VMs directly to repository backup");
  await expect(dialog(page)).toContainText("tainted");
  expect(await findings(page)).toEqual([]);
  await submit(page);

  await expect(region("Verdict")).toContainText(/^No problems found; 2 of \d+ VMs backed up/);
  await expect(card).toContainText(/repository backup.*mail backed up.*web backed up/);
  await expect(card).not.toContainText("pool");
  expect(await site.varve("vm", "protect", "web", "--show")).toMatch(
    /quiesce +yes.*bitmaps +yes.*direct +yes/s,
  );
  expect(await site.varve("repo", "list", "--json")).toMatch(/"autoPrune" : true/);
  expect(await page.locator("body").innerText()).not.toMatch(/records/);

  await button(card, "Edit").click();
  await page.getByText("More settings").click();
  await page.getByLabel("Back up directly").uncheck();
  await expect(page.getByLabel("Pool for the mirrors")).not.toContainText("records");
  await page.getByLabel("Back up directly").check();
  await page.getByLabel("Read only the changes").uncheck();
  await plan(page, "directly to repository backup");
  await submit(page);
  expect(await site.varve("vm", "protect", "web", "--show")).toMatch(/bitmaps +no/);
  await button(page, "Back up now").click();
  await submit(page);
  await expect(notices(page)).toContainText("Backed up 2 of 2 VMs.");

  qemuIo("write -P 7 64k 4k");
  await card.getByRole("link", { name: "web" }).click();
  await button(page, "Take snapshot").click();
  await dialog(page).getByLabel("Name").fill("good");
  await submit(page);
  qemuIo("write -P 8 64k 4k");
  await expect(page.getByRole("link", { name: "Inside the disk" })).toBeHidden();
  expect(await findings(page)).toEqual([]);
  expect(await page.locator("body").innerText()).not.toMatch(/mirror|repo::|records/);
  await button(page, "Revert to good").click();
  await plan(page, "web.qcow2");
  await submit(page);
  qemuIo("read -P 7 64k 4k");
  await expect(region("Timeline")).toContainText("before-restore");

  await button(page, "Adopt").click();
  await dialog(page).getByLabel("Name").fill("instant");
  await plan(page, "Copies nothing");
  await submit(page);
  await expect(page.getByRole("link", { name: "Inside the disk" })).toBeVisible();

  await choose(page, "Release from Varve");
  await page.getByLabel("Directory").fill(await libvirt.directory("released"));
  await page.getByLabel("Delete the snapshots").check();
  await page.getByLabel("Release all VMs").check();
  await plan(page, "continue");
  await submit(page);
  expect(await site.varve("backup", "now")).toContain("web");
  expect(await site.varve("disk", "list", "-H")).toBe("");
});
