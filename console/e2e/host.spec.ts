// SPDX-License-Identifier: Apache-2.0
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { expect, type Page } from "@playwright/test";
import { findings } from "./findings";
import { Host } from "./host";
import { button, choose, dialog, notices, plan, prose, settled, submit, test } from "./site";

test.describe.configure({ mode: "serial" });

let host: Host;

test.beforeAll(async () => {
  host = new Host();
  await host.start();
  const vm = await host.defineWithFiles("web");
  await host.call("POST", "/protections", { vm, pool: "main", keep: "30d", to: ["spare"] });
  for (const name of ["broken", "mail"]) await host.libvirt.define(name);
  rmSync(join(host.libvirt.folder, "images/broken.qcow2"));
});

test.beforeEach(({ context }) => host.logIn(context));
test.afterAll(() => host.remove());

const region = (page: Page, name: string) => page.getByRole("region", { name, exact: true });
const row = (page: Page, name: string) => page.getByRole("row", { name: `Select ${name}` });

test("lists every domain, and protects, snapshots and tests a selection", async ({ page }) => {
  await page.goto(host.origin);
  await expect(page.getByText(`Host ${hostname()}`)).toBeVisible();
  await expect(row(page, "mail")).toContainText("not protected");
  // Each by its name, because the list also has the domains of this machine's own libvirt.
  await row(page, "web").getByRole("checkbox").check();
  await page.getByLabel("Only unprotected VMs").check();
  await expect(row(page, "web")).toHaveCount(0);
  for (const name of ["broken", "mail"])
    await page
      .getByRole("row")
      .filter({ has: page.getByTitle(`${host.libvirt.uri}#${name}`) })
      .getByRole("checkbox")
      .check();
  await page.getByLabel("Only unprotected VMs").uncheck();
  await button(page, "Protect").click();
  await dialog(page).getByLabel("repository offsite").check();
  await expect(dialog(page).locator(".command")).toContainText(/(varve vm protect.*){3}/s);
  await plan(page, "broken cannot be protected");
  expect(await findings(page)).toEqual([]);
  await submit(page);
  await expect(region(page, "Protection: results")).toContainText(
    /2 done, 1 failed.*broken failed/,
  );
  await expect(row(page, "web")).toContainText(/keeps 30 daily.*repository offsite/);
  const { rows } = await host.call("GET", "/overview?match=web");
  expect(rows[0].protection.to).toEqual(["repo::offsite", "spare"]);
  await expect(row(page, "web")).toContainText("spare");
  await expect(row(page, "mail")).toContainText("keeps 7 daily");

  await button(page, "Test boot").click();
  await expect(dialog(page)).toContainText("Skips broken");
  await page.getByLabel("Pattern").fill("login:");
  await submit(page);
  await expect(region(page, "Boot tests: results")).toContainText("1 done, 1 skipped");

  await host.call("POST", "/vms/mail/snapshots", { name: "patch" });
  await row(page, "mail").getByRole("checkbox").check();
  await button(page, "Take snapshots").click();
  await page.getByRole("textbox", { name: "Name" }).fill("patch");
  await submit(page);
  await expect(region(page, "Snapshots: results")).toContainText(/mail failed.*web done/);
  await expect(page.getByRole("main")).not.toContainText("repo::");
  expect(await findings(page)).toEqual([]);
});

test("a state in the picture leads to its restore, and to its files in a backup", async ({
  page,
}) => {
  const backUp = () =>
    host.call("POST", "/repositories/offsite/backups", {
      what: "vm:web",
      keep: "all",
      noSnapshot: true,
    });
  await backUp();
  await host.call("POST", "/vms/web/snapshots", { name: "later" });
  await backUp();
  await host.call("DELETE", "/vms/web/snapshots/patch");

  await page.clock.setSystemTime(Date.now() + 80 * 3_600_000);
  await page.goto(`${host.origin}/vms/web/timeline`);
  const picture = region(page, "Recoverable states");
  await expect(picture).toContainText("1 gap in the schedule. It lasts 3 days");
  await picture.locator("circle", { hasText: "later" }).first().click();
  await expect(picture).toContainText(/uses \d.*B, deleting it frees \d/);
  await button(picture, "Restore later").click();
  await plan(page, "web-restored continues from later");
  await page.keyboard.press("Escape");

  await button(page, "Files of patch").click();
  await expect(region(page, "Files in a backup of web")).toBeVisible();
  const download = page.waitForEvent("download");
  await page.getByRole("link", { name: "Download note.txt" }).click();
  expect(readFileSync(await (await download).path(), "utf8")).toBe("web");

  await button(page, "All backups").click();
  await expect(page.getByRole("heading", { level: 3 })).toHaveText(["mail", "web"]);
  await page.getByLabel("Search backups").fill("web later");
  await expect(button(page, "Files")).toHaveCount(1);
  expect(await findings(page)).toEqual([]);
});

test("draws the space of a pool, and forecasts when it is full", async ({ page }) => {
  const { id, store } = await host.call("GET", "/pools/main");
  const twoDaysAgo = Math.floor(Date.now() / 1000) - 2 * 86_400;
  writeFileSync(
    join(host.site.home, "space-history"),
    `${twoDaysAgo} ${id} 0 ${Math.round(1.8 * store.freeBytes)}\n`,
  );
  await page.goto(host.origin);
  await expect(page.getByText("in 2 days", { exact: true })).toBeVisible();
  const chart = page.getByRole("img", { name: "Space of main" });
  await chart.hover();
  await expect(chart).toContainText("Forecast");
});

test("filters the audit log", async ({ page }) => {
  await page.goto(`${host.origin}/activity`);
  const rows = page.locator("tbody tr");
  await page.getByLabel("Operation").selectOption("Snapshot VM");
  await page.getByRole("searchbox").fill("MAIL");
  await expect(rows).toHaveText([/mail.*failed/, /mail.*succeeded/]);
  await page.getByLabel("Only failed or denied").check();
  await expect(rows).toHaveText([/mail.*failed/]);
});

test("sets and tests a hook for each event of the API", async ({ page }) => {
  const events: string[] = (await host.call("GET", "/openapi")).components.schemas.HookEvent.enum;
  const marker = join(host.site.folder, "hook-ran");
  await host.call("PUT", "/hooks/note", {
    on: "failure",
    match: "web",
    command: `echo >>${marker}`,
  });
  writeFileSync(marker, "");
  await page.goto(`${host.origin}/settings/hooks`);
  for (const [index, on] of events.entries()) {
    await button(page, "Change").click();
    await page.getByLabel("Event").selectOption(on);
    await submit(page);
    expect(await host.call("GET", "/hooks")).toMatchObject([{ on }]);
    await button(page, "Test").click();
    await expect.poll(() => readFileSync(marker).length).toBe(index + 1);
  }
  await expect(notices(page)).toContainText("The hook note succeeded");
});

test("snapshots, protects, reverts and clones a group", async ({ page }) => {
  for (const name of ["app", "db"])
    await host.site.varve("vm", "adopt", await host.libvirt.define(name), "--pool", "main");
  await page.goto(host.origin);
  for (const name of ["app", "db"])
    await row(page, name)
      .filter({ hasText: `main/${name}` })
      .getByRole("checkbox")
      .check();
  await choose(page, "Take a group snapshot", "Group");
  await page.getByRole("textbox", { name: "Name" }).fill("release");
  await submit(page);
  await choose(page, "Protect as a group", "Group");
  await dialog(page).getByLabel("Retention").fill("3d");
  await plan(page, "3 daily");
  await submit(page);

  await page.goto(`${host.origin}/vms/app?select=release`);
  await choose(page, "Revert the group", "Group of app, db");
  await plan(page, "Reverts main/db.");
  await submit(page);
  const snapshots = async () => (await host.call("GET", "/vms/db")).snapshots;
  expect(await snapshots()).toContainEqual(
    expect.objectContaining({ name: "release", current: true }),
  );
  await choose(page, "Clone the group", "Group of app, db");
  await submit(page);
  await expect(row(page, "test-db")).toBeVisible();

  await page.goto(`${host.origin}/vms/app?select=release`);
  await choose(page, "Delete from the group", "Group of app, db");
  await plan(page, "frees");
  await submit(page);
  expect(await snapshots()).not.toContainEqual(expect.objectContaining({ name: "release" }));
});

test("a VM that has lost its disk comes first, and offers its states", async ({ page }) => {
  rmSync(await host.site.varve("disk", "path", "main/mail"));
  await page.goto(host.origin);
  await expect(page.locator("tbody tr").first()).toContainText("mail Disk damaged");
  await row(page, "mail").getByRole("link").click();
  await button(page, "Choose a state to restore").click();
  expect(await page.getByRole("main").innerText()).not.toContain("/layers/");
  await expect(page.getByLabel("Location")).toHaveValue("repo::offsite");
  await page.getByLabel("Replace the registered VM").check();
  await plan(page, "mail continues from");
});

test("restores only the disks of a state", async ({ page }) => {
  await page.goto(`${host.origin}/vms/web/timeline`);
  await button(page, "Restore later").click();
  await page.getByText("More settings").click();
  await page.getByLabel("Only the disks").check();
  await plan(page, "web-restored continues from later");
  await submit(page);
  expect(await host.site.varve("disk", "list")).toContain("web-restored");
  expect(await host.site.varve("vm", "list")).not.toContain("web-restored");
});

test("pages fit a VM with disks in place, also while its drives are absent", async ({ page }) => {
  const folder = await host.libvirt.directory("second");
  await host.call("POST", "/pools", { name: "second", folder });
  const vm = await host.libvirt.define("wiki");
  await host.call("POST", "/protections", { vm, pool: "second", keep: "7d", leaveDisks: true });
  async function textOf(path: string) {
    await page.goto(host.origin + path);
    await settled(page);
    return prose(page.getByRole("main"));
  }

  expect(await textOf("/vms/wiki")).not.toContain("Changes since");
  expect(await textOf("/vms/wiki/timeline")).not.toContain("on the VM");
  await button(page, /^Restore auto-/).click();
  await page.getByLabel("Replace the registered VM").check();
  await plan(page, "images/wiki.qcow2");
  await page.goto(`${host.origin}/vms/wiki/map`);
  await expect(page.getByText("host offset").first()).not.toHaveAttribute("title");

  // Only the list of VMs tells a mirror from a replica.
  await page.route("**/api/v1/vms", () => {});
  await page.goto(`${host.origin}/protection`);
  await expect(page.getByRole("main")).toContainText("wiki copy in second");
  await page.unrouteAll();

  const usb = join(host.site.folder, "usb");
  await host.call("PUT", "/repositories/usb", { location: usb, password: "correct-horse-battery" });
  await host.call("POST", "/protections", { vm: "wiki", to: ["repo::usb"] });
  await page.goto(`${host.origin}/vms/wiki/protection`);
  await button(page, "Policy").click();
  await expect(dialog(page)).toContainText(/Destinations\s*repository usb/);
  renameSync(usb, `${usb}-away`);
  expect(await textOf("/vms/wiki/timeline")).not.toMatch(/\s--[a-z]/);

  renameSync(folder, `${folder}-away`);
  expect(await textOf("/settings/pools")).not.toMatch(/\s--[a-z]/);
  expect(await textOf("/vms/wiki/protection")).not.toMatch(/No replica or backup|0 snapshots/);
  await page.goto(`${host.origin}/protection`);
  await expect(page.getByRole("main")).toContainText("Pool 'second' is not there");
});
