// SPDX-License-Identifier: Apache-2.0
import { execFileSync } from "node:child_process";
import { chmodSync, closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { button, choose, dialog, notices, submit, test } from "./site";

test("adopts an image, and changes, repairs and cleans its pool", async ({ page, site }) => {
  const image = join(site.folder, "old.qcow2");
  execFileSync("/usr/bin/qemu-img", ["create", "-f", "qcow2", image, "4M"]);
  await site.varve("pool", "create", "main", join(site.folder, "main"));
  await page.goto(await site.start("console", "--home", site.home));
  await choose(page, "Adopt an image");
  await page.getByRole("textbox", { name: "Image" }).fill(image);
  await page.getByLabel("Disk name").fill("old");
  await submit(page);

  const layer = await site.varve("disk", "path", "old");
  await site.varve("snapshot", "create", "old@one");
  chmodSync(layer, 0o644);
  await page.getByRole("link", { name: "Settings" }).click();
  await button(page, "Examine").click();
  await submit(page);
  await expect(notices(page)).toContainText("Repaired 1 problem.");

  const reader = openSync(layer, "r");
  try {
    await site.varve("disk", "delete", "main/old", "--with-snapshots", "--yes");
    await button(page, "Release space").click();
  } finally {
    closeSync(reader);
  }
  await submit(page);

  await button(page, "Change").click();
  await page.getByLabel("Time for undo").fill("soon");
  await page.keyboard.press("Enter");
  await expect(dialog(page).getByRole("alert")).toContainText("“Time for undo”");
  await page.getByLabel("Time for undo").fill("3d");
  await submit(page);
  await expect(page.getByText("deletes can be undone for 3 days")).toBeVisible();
});
