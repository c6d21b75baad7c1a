// SPDX-License-Identifier: Apache-2.0
// Reused names, and settings that a dialog could overwrite. Each test has its own VMs.
import { readFileSync } from "node:fs";
import { expect, type Page } from "@playwright/test";
import { Host } from "./host";
import { button, dialog, plan, submit, test } from "./site";

let host: Host;

test.beforeAll(async () => {
  host = new Host();
  await host.start();
});
test.beforeEach(({ context }) => host.logIn(context));
test.afterAll(() => host.remove());

const protect = (vm: string, settings: object) =>
  host.call("POST", "/protections", { vm, ...settings });
const create = async (name: string, settings = {}) =>
  protect(await host.defineWithFiles(name), { pool: "main", keep: "7d", ...settings });
const protection = async (vm: string) =>
  (await host.call("GET", `/overview?match=${vm}`)).rows[0].protection;
const backUp = (vm: string) =>
  host.call("POST", "/repositories/offsite/backups", {
    what: `vm:${vm}`,
    keep: "all",
    noSnapshot: true,
  });

async function protectSelection(page: Page, vm: string) {
  await page.goto(host.origin);
  await page
    .getByRole("row")
    .filter({ has: page.getByRole("link", { name: vm, exact: true }) })
    .getByRole("checkbox")
    .check();
  await button(page, "Protect").click();
}

test("restores the state that was clicked, although its backup has another name", async ({
  page,
}) => {
  await create("wiki");
  for (const name of ["good", "next"]) {
    await host.call("POST", "/vms/wiki/snapshots", { name });
    await backUp("wiki");
  }
  await host.site.varve("snapshot", "rename", "main/wiki@good", "old");
  await host.site.varve("snapshot", "rename", "main/wiki@next", "good");
  await page.goto(`${host.origin}/vms/wiki/timeline`);
  await button(page, "Restore good").click();
  await plan(page, "wiki-restored continues from next");
});

test("does not take a VM for the one that had its name before", async ({ page }) => {
  await create("shop", { to: ["spare"] });
  await backUp("shop");
  await create("staging");
  await host.site.varve("vm", "rename", "shop", "retired");
  await host.site.varve("vm", "rename", "staging", "shop");
  for (const vm of ["shop", "retired"])
    await host.call("POST", `/vms/${vm}/snapshots`, { name: "noon" });
  await backUp("shop");

  await page.goto(`${host.origin}/vms/shop/files?snapshot=noon`);
  const download = page.waitForEvent("download");
  await page.getByRole("link", { name: "Download note.txt" }).click();
  expect.soft(readFileSync(await (await download).path(), "utf8")).toBe("staging");

  await page.goto(`${host.origin}/backups/offsite?search=shop`);
  await expect
    .soft(page.getByRole("heading", { level: 3 }))
    .toHaveText([/^shop \(ID/, /^shop \(ID/]);

  await page.goto(`${host.origin}/vms/shop/timeline`);
  await button(page, "Restore noon").click();
  const replica = dialog(page).getByLabel("VM", { exact: true });
  const { id } = await host.call("GET", "/vms/shop");
  await expect.soft(replica).toHaveValue(`repo::offsite/shop#${id}`);
  await plan(page, "shop-restored continues from noon");
  await page.getByLabel("Location").selectOption("spare");
  await expect(replica.locator("option:checked")).toHaveText("None is known to be of shop");
});

test("a plan does not undo a later change of the protection", async ({ page }) => {
  await create("git");
  await page.goto(`${host.origin}/vms/git`);
  await button(page, "Protect").click();
  await plan(page, "Schedule:");
  const reloaded = page.waitForResponse(
    async (response) =>
      response.url().endsWith("/schedules") && (await response.text()).includes('"30d"'),
  );
  await protect("git", { keep: "30d" });
  await reloaded;
  await button(dialog(page), "Protect").click();
  await expect.soft(dialog(page)).toContainText("has changed in the meantime");
  expect.soft((await protection("git")).keep).toBe("30d");

  await protectSelection(page, "git");
  await dialog(page).getByLabel("repository offsite").check();
  await plan(page, "Schedule:");
  await page.route("**/api/v1/overview?match=git*", async (route) => {
    await protect("git", { to: ["spare"] });
    await route.continue();
  });
  await submit(page);
  await expect(page.getByRole("region", { name: "Protection: results" })).toContainText(
    /git failed.*has changed/,
  );
  expect((await protection("git")).to).toEqual(["spare"]);
});

test("Protect does not drop the settings of a pool's schedule", async ({ page }) => {
  await host.call("POST", "/pools", { name: "fast", folder: await host.libvirt.directory("fast") });
  await host.site.varve("vm", "adopt", await host.libvirt.define("db"), "--pool", "fast");
  await host.site.varve("schedule", "set", "pool:fast", "--keep=30d", "--at=02:00", "--quiesce");
  await protectSelection(page, "db");
  await expect.soft(dialog(page)).toContainText("Skips db");
  await page.goto(`${host.origin}/vms/db`);
  await button(page, "Protect").click();
  await expect.soft(dialog(page)).toContainText("replace the schedule of pool fast");
  await plan(page, "a quiesced snapshot every day at 02:00");
});

test("an edit keeps the lines of a hook's script", async ({ page }) => {
  await host.call("PUT", "/hooks/script", { on: "failure", command: "# Report it.\necho" });
  await page.goto(`${host.origin}/settings/hooks`);
  await button(page, "Change").click();
  await page.getByLabel("Command or URL").press("Control+End");
  await page.getByLabel("Command or URL").pressSequentially(" x");
  await submit(page);
  expect(await host.call("GET", "/hooks")).toMatchObject([{ command: "# Report it.\necho x" }]);
});

test("shows why domains are missing, and why a selection cannot start", async ({ page }) => {
  const headers = { "Varve-Warnings": encodeURIComponent("some domains are left out") };
  await page.route("**/api/v1/domains", (route) =>
    route.fulfill({ json: [{ name: "unlisted" }], headers }),
  );
  await page.route(/api\/v1\/(schedules|verifications)$/, (route) =>
    route.fulfill({ status: 500, json: { detail: "the list is unreadable" } }),
  );
  await page.goto(host.origin);
  await expect.soft(page.getByRole("main")).toContainText("domains are left out");
  await page.getByLabel("Select unlisted").check();
  for (const action of ["Protect", "Test boot"]) {
    await button(page.getByRole("region", { name: "Selection" }), action).click();
    await expect(dialog(page)).toContainText("list is unreadable");
    await button(dialog(page), "Cancel").click();
  }
});
