// SPDX-License-Identifier: Apache-2.0

import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { headersOf, loginOf } from "./login";
import { button, choose, dialog, notices, plan, submit, test } from "./site";

const PASSWORD = "correct-horse-battery";

test("adds a repository, and backs up, restores and checks a disk", async ({ page, site }) => {
  const repository = join(site.folder, "repository");
  await site.varve("pool", "create", "main", join(site.folder, "main"));
  await site.varve("disk", "create", "main/web", "4M");
  await site.varve("disk", "write", "web", "0", "--pattern", "0x41", "--length", "64K");
  await page.goto(await site.start("console", "--home", site.home));

  await page.getByRole("link", { name: "Backups" }).click();
  await button(page, "Add repository").click();
  await page.getByRole("textbox", { name: "Name" }).fill("usb");
  await page.getByLabel("Location").fill(repository);
  await page.getByLabel(/^Password/).fill(PASSWORD);
  await expect(button(page, "Add")).toBeDisabled();
  await page.getByLabel("Repeat the password").fill(PASSWORD);
  await expect(dialog(page)).not.toContainText(PASSWORD);
  await submit(page);

  await button(page, "Back up").click();
  await page.getByLabel("VM, disk or pool").selectOption("disk:main/web");
  await submit(page);
  await button(page, "Restore").click();
  await expect(page.getByLabel("New name")).toHaveValue("web-restored");
  await plan(page, "main/web-restored");
  await submit(page);
  expect(await site.varve("disk", "read", "main/web-restored", "0", "4")).toBe("AAAA");

  const data = join(repository, "data");
  for (const folder of readdirSync(data)) rmSync(join(data, folder), { recursive: true });
  await page.getByRole("link", { name: "Backups" }).click();
  await button(page, "Check").click();
  await submit(page);
  await expect(notices(page).locator("[data-tone=bad]")).toContainText("Checked 1 backup in usb");

  rmSync(repository, { recursive: true });
  await choose(page, "Change", "More actions for usb");
  await page.getByLabel("Create it again").check();
  await page.getByLabel(/^Password/).fill(PASSWORD);
  await page.getByLabel("Repeat the password").fill(PASSWORD);
  await submit(page);
  expect(readdirSync(repository)).toContain("config");

  const headers = headersOf(await loginOf(page));
  for (const path of ["repositories", "operations", "audit"]) {
    const response = await page.request.get(new URL(`/api/v1/${path}`, page.url()).href, {
      headers,
    });
    expect(await response.text()).toMatch(/usb|addRepository/);
    expect(await response.text()).not.toContain(PASSWORD);
  }
});
