// SPDX-License-Identifier: Apache-2.0
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { button, choose, notices, plan, submit, test } from "./site";

function flipByte(layer: string) {
  const bytes = readFileSync(layer);
  bytes.write("X", bytes.indexOf("A".repeat(512)));
  chmodSync(layer, 0o644);
  writeFileSync(layer, bytes);
  chmodSync(layer, 0o444);
}

test("finds bit rot, repairs it from a replica, and moves the disk", async ({ page, site }) => {
  for (const pool of ["main", "usb", "fast"]) {
    await site.varve("pool", "create", pool, join(site.folder, pool));
  }
  await site.varve("disk", "create", "main/web", "4M");
  await site.varve("disk", "write", "web", "0", "--pattern", "0x41", "--length", "64K");
  const layer = await site.varve("disk", "path", "web");
  await site.varve("snapshot", "create", "web@good");
  await site.varve("replica", "send", "main/web", "usb");
  await site.varve("scrub", "main");
  flipByte(layer);
  await page.goto(await site.start("console", "--home", site.home));

  await page.getByRole("link", { name: "Protection" }).click();
  await button(page, "Scrub main").click();
  await submit(page);
  await expect(page.getByRole("region", { name: "Checksums" })).toContainText("web@good");
  await button(page, "Repair").click();
  await submit(page);
  await expect(notices(page)).toContainText("1 repaired, 0 damaged");
  expect(await site.varve("disk", "read", "main/web@good", "0", "4")).toBe("AAAA");

  await page.goto(new URL("/settings/replication", page.url()).href);
  await choose(page, "Compare");
  await expect(notices(page)).toContainText("The replica in usb equals main/web@good");

  await page.getByRole("link", { name: "main/web" }).click();
  await choose(page, "Move to another pool", "More actions for main/web");
  await page.getByLabel("Pool", { exact: true }).selectOption("fast");
  await plan(page, "main/web becomes fast/web");
  await submit(page);
  await expect(page.getByRole("heading", { name: "fast/web", exact: true })).toBeVisible();

  const marker = join(site.folder, "hook-ran");
  await page.goto(new URL("/settings/hooks", page.url()).href);
  await button(page, "Add hook").click();
  await page.getByLabel("Name").fill("note");
  await page.getByLabel("Command or URL").fill(`echo ran >${marker}`);
  await submit(page);
  await button(page, "Test").click();
  await expect(notices(page)).toContainText("The hook note succeeded");
  expect(readFileSync(marker, "utf8")).toBe("ran\n");
  await button(page, "Remove").click();
  await submit(page);
  await expect(page.getByText("No hooks")).toBeVisible();
});
