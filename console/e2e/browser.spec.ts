// SPDX-License-Identifier: Apache-2.0

import { join } from "node:path";
import { expect } from "@playwright/test";
import type { Schemas } from "../src/api/client";
import { applyLogin, redeem } from "./login";
import { button, dialog, notices, snapshot, test, withoutPolling } from "./site";

test("seven tabs load and follow events, also after the first has closed", async ({
  admin: first,
  context,
  demo,
}) => {
  const url = `${demo.origin}/settings/tokens`;
  const tabs = [first];
  while (tabs.length < 7) tabs.push(await context.newPage());
  for (const tab of tabs) {
    await withoutPolling(tab);
    await tab.goto(url);
    await expect(tab.getByText(/No tokens|All pools/).first()).toBeVisible();
  }
  await first.close();
  await demo.site.varve("token", "create", "for-tabs", "--role", "viewer");
  for (const tab of tabs.slice(1)) await expect(button(tab, "Revoke for-tabs")).toBeVisible();
});

test("a tree of 1,000 snapshots opens at the current state, and can be searched", async ({
  page,
  site,
}) => {
  await site.varve("pool", "create", "main", join(site.folder, "main"));
  await site.varve("disk", "create", "main/build", "1M");
  await site.varve("snapshot", "create", "build@toolchain");
  const url = await site.start("console", "--home", site.home);
  await applyLogin(page.context(), await redeem(url));
  // Extends the server's tree. Some snapshots are held, so it does not collapse to one screen.
  await page.route("**/disks/build/snapshots?*", async (route) => {
    const body: Schemas["DiskTreeList"] = await (await route.fetch()).json();
    const nodes = body.trees[0]?.nodes ?? [];
    const here = nodes.find((node) => node.youAreHere);
    const model = nodes.find((node) => node.id === here?.parent);
    if (!here || !model) throw new Error("The disk has no snapshot.");
    const hold = { holder: "audit", reason: "" } as Schemas["Hold"];
    for (let number = 1; number <= 1000; number++) {
      const id = `extra-${number}`;
      nodes.push({
        ...model,
        id,
        snapshotId: id,
        name: id,
        parent: here.parent,
        hold: number % 200 ? null : hold,
      });
      here.parent = id;
    }
    await route.fulfill({ json: body });
  });
  await page.goto(new URL("/disks/main/build", url).href);
  await expect(page.getByText("you are here")).toBeInViewport();
  await expect(snapshot(page, "toolchain")).not.toBeInViewport();
  await page.getByRole("searchbox").fill("extra-503");
  await expect(snapshot(page, "extra-503")).toBeInViewport();
  await expect(page.getByText("1 match", { exact: true })).toBeVisible();
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

test("marks the previous data while the next loads", async ({ admin: page, demo }) => {
  await page.goto(`${demo.origin}/disks/main/build/map`);
  const band = page.getByRole("img", { name: "Ranges in Current state" });
  await expect(band).toBeVisible();
  let release = () => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  await page.route("**/map?*", (route) => released.then(() => route.continue()));
  await page.getByLabel("State", { exact: true }).selectOption("toolchain");
  await expect(page.locator("[aria-busy=true]").filter({ has: band })).toHaveCount(1);
  release();
  await expect(band).toBeHidden();
});

test("Enter submits a dialog without a field, and one whose list has the focus", async ({
  admin: page,
  demo,
}) => {
  await page.goto(`${demo.origin}/disks/main/runner-005`);
  await button(page, "Replicate").click();
  await expect(page.getByLabel("Destination")).toHaveValue("backup");
  await expect(page.getByLabel("Destination")).toBeFocused();
  // A dialog ignores an Enter at the moment when it becomes ready.
  await page.clock.setFixedTime(Date.now() + 1000);
  await page.keyboard.press("Enter");
  await expect(dialog(page)).toBeHidden();

  await page.goto(`${demo.origin}/settings/replication`);
  const menu = button(page, "More actions for the replica of main/runner-005 in backup");
  await menu.click();
  await page.getByRole("menuitem", { name: "Stop replicating" }).click();
  await expect(button(page, "Stop")).toBeFocused();
  await page.keyboard.press("Enter");
  await expect(menu).toBeHidden();
});

test("a long action shows its progress after a reload, and can be cancelled", async ({
  admin: page,
  demo,
}) => {
  await page.goto(`${demo.origin}/protection`);
  await button(page, "Scrub main").click();
  await page.getByLabel("Bytes per second").fill("1M");
  await page.keyboard.press("Enter");
  await expect(dialog(page).getByRole("progressbar")).toBeAttached();
  await page.reload();
  const running = page.getByRole("region", { name: "Running actions" });
  await expect(running.getByRole("progressbar")).toBeAttached();
  await button(running, "Cancel Scrub").click();
  await expect(notices(page)).toContainText("Scrub was cancelled.");
  await expect(running).toBeHidden();
  await page.getByRole("link", { name: "Activity" }).click();
  await expect(page.getByRole("cell", { name: "cancelled", exact: true })).toBeVisible();
  expect(await demo.site.varve("audit")).toMatch(/ {2}cancelled$/m);
});

test("a double Enter does not confirm a preview", async ({ admin: page, demo }) => {
  await page.clock.setFixedTime(Date.now());
  await page.goto(`${demo.origin}/vms/shop?select=midday`);
  await button(page, "Delete").press("Enter");
  await expect(button(dialog(page), "Delete")).toBeEnabled();
  await page.getByLabel(/Allow undo/).press("Enter");
  expect(await demo.site.varve("vm", "show", "shop")).toContain("midday");
  await expect(button(dialog(page), "Delete")).toBeEnabled();
});
