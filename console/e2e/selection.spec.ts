// SPDX-License-Identifier: Apache-2.0
import { join } from "node:path";
import { expect, type Page } from "@playwright/test";
import type { Schemas } from "../src/api/client";
import { headersOf, loginOf } from "./login";
import { button, dialog, notices, type Site, snapshot, submit, test } from "./site";

const SNAPSHOTS = "/pools/main/disks/web/snapshots";

/** Opens a site with the disk main/web. Returns what another user does meanwhile. */
async function open(page: Page, site: Site) {
  await page.goto(await site.start("console", "--home", site.home));
  const login = await loginOf(page);
  async function call(method: string, path: string, data?: object) {
    const options = { method, data, headers: headersOf(login) };
    const response = await page.request.fetch(`${login.origin}/api/v1${path}`, options);
    expect(response.ok(), await response.text()).toBe(true);
    return response.json();
  }
  const createDisk = () => call("POST", "/pools/main/disks", { name: "web", size: "1M" });
  await call("POST", "/pools", { name: "main", folder: join(site.folder, "main") });
  await createDisk();
  const take = (name: string) => call("POST", SNAPSHOTS, { name });
  return {
    call,
    createDisk,
    take,
    visit: () => page.goto(`${login.origin}/disks/main/web`),
    async replace(name: string) {
      await call("DELETE", `${SNAPSHOTS}/${name}`);
      await take(name);
    },
    async names() {
      const { trees }: Schemas["DiskTreeList"] = await call("GET", SNAPSHOTS);
      return trees[0]?.nodes.flatMap(({ role, name }) => (role === "snapshot" ? name : [])).sort();
    },
  };
}

async function openDelete(page: Page) {
  await button(page, "Delete").click();
  await expect(dialog(page)).toContainText("Deleting frees");
}

test("snapshots that are taken after Select all are not deleted", async ({ page, site }) => {
  const other = await open(page, site);
  for (let i = 1; i <= 6; i++) await other.take(`a${i}`);
  await other.call("POST", `${SNAPSHOTS}/a2/revert`, {});
  for (let i = 1; i <= 6; i++) await other.take(`b${i}`);
  await other.call("POST", `${SNAPSHOTS}/a6/revert`, {});
  await other.visit();
  await button(page, "Select all").click();
  await expect(page.getByText("12 snapshots selected")).toBeVisible();

  await other.replace("b3");
  await site.varve("snapshot", "create", "web@later");
  await expect(page.getByText("13 snapshots of main/web")).toBeVisible();
  await page.reload();
  await openDelete(page);
  await submit(page);
  expect(await other.names()).toEqual(["b3", "later"]);

  await button(notices(page), "Undo").click();
  await expect(notices(page)).toContainText("Recovered 11 snapshots.");
});

test("a selection that is too long for the URL", async ({ page, site }) => {
  const other = await open(page, site);
  for (let i = 1; i <= 52; i++) await other.take(`s${i}`);
  await other.visit();
  await button(page, "Select all").click();
  await other.replace("s20");
  await expect(page.getByText("51 snapshots selected")).toBeVisible();
  await openDelete(page);
  await submit(page);
  expect(await other.names()).toEqual(["s20"]);
});

test("an open dialog does not act on a new snapshot of the same name", async ({ page, site }) => {
  const other = await open(page, site);
  await other.take("monday");
  await other.visit();
  for (const action of ["Hold", "Describe", "Clone", "Revert", "Delete"]) {
    // A refused preview gets no answer, so the dialog does not notice the change by itself.
    await page.route(/deletion-previews|\/revert/, async (route) => {
      if (route.request().headers().prefer) return route.continue();
      const response = await route.fetch();
      if (response.ok()) await route.fulfill({ response });
    });
    await snapshot(page, "monday").check();
    await button(page, action).click();
    const run = dialog(page).locator("button[type=submit]");
    await expect(run).toHaveAttribute("aria-disabled", "false");
    await other.replace("monday");
    await run.click();
    await expect(dialog(page).getByRole("alert")).toContainText("no longer exists under that name");
    await page.unrouteAll({ behavior: "ignoreErrors" });
    await page.reload();
    await expect(snapshot(page, "monday")).not.toBeChecked();
  }
  expect(await other.names()).toEqual(["monday"]);
});

test("the overview does not act on a new disk of the same name", async ({ page, site }) => {
  const other = await open(page, site);
  await page.getByRole("checkbox", { name: "Select all 1" }).check();
  await button(page, "Take snapshots").click();
  await other.call("DELETE", "/pools/main/disks/web");
  await other.createDisk();
  await submit(page);
  await expect(notices(page)).toContainText("1 failed");
  await expect(page.getByRole("region", { name: "Selection" })).toBeHidden();
  expect(await other.names()).toEqual([]);
});
