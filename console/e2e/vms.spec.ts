// SPDX-License-Identifier: Apache-2.0

import { chmodSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type Page } from "@playwright/test";
import { Libvirt } from "./libvirt";
import { applyLogin, headersOf, type Login, redeem } from "./login";
import { button, choose, dialog, notices, plan, Site, snapshot, submit, test } from "./site";

// The tests follow the life of one VM, with one server and one libvirt.
test.describe.configure({ mode: "serial" });

let libvirt: Libvirt;
let site: Site;
let origin: string;
let login: Login;

test.beforeAll(async () => {
  libvirt = new Libvirt();
  site = new Site();
  await libvirt.start();
  for (const pool of ["main", "backup"])
    await site.varve("pool", "create", pool, await libvirt.directory(pool));
  for (const name of ["mail", "web", "wiki"]) await libvirt.define(name);
  await libvirt.virsh("start", "web");
  const url = await site.start("console", "--home", site.home);
  login = await redeem(url);
  origin = login.origin;
});

test.beforeEach(({ context }) => applyLogin(context, login));

test.afterAll(async () => {
  await site.remove();
  await libvirt.remove();
});

const title = (page: Page) => page.getByRole("heading", { level: 1 });
const region = (page: Page, name: string) => page.getByRole("region", { name, exact: true });

/** Pauses the temporary clone as soon as it runs, which ends its boot test. */
async function failBootTest() {
  await expect(async () => {
    // The clone starts paused, and a suspend would have no effect then.
    const running = await libvirt.virsh("list", "--name", "--state-running");
    const clone = /varve-verify-\w+/.exec(running)?.[0];
    await libvirt.virsh("suspend", clone ?? "");
  }).toPass();
}

test("registers a VM, and then adopts, renames and releases another", async ({ page }) => {
  // Varve lists the domains of the system's libvirt, and of those that its VMs use.
  await page.goto(origin);
  await choose(page, "Register a VM");
  await page.getByLabel("Domain", { exact: true }).selectOption("Another address…");
  await page.getByLabel("Another address").fill(`libvirt:${libvirt.uri}#mail`);
  await expect(page.getByRole("textbox", { name: "Name" })).toHaveValue("mail");
  await submit(page);

  await choose(page, "Adopt a VM without protection");
  await page.getByLabel("Domain", { exact: true }).selectOption(`${libvirt.uri}#wiki`);
  await page.getByLabel("Pool", { exact: true }).selectOption("main");
  await plan(page, "becomes main/wiki");
  await submit(page);
  await expect(title(page)).toHaveText("wiki");

  await choose(page, "Rename VM");
  await page.getByLabel("New name").fill("docs");
  await submit(page);
  await expect(title(page)).toHaveText("docs");

  const directory = await libvirt.directory("released");
  await choose(page, "Release from Varve");
  await page.getByLabel("Directory").fill(directory);
  await plan(page, `becomes ${directory}`);
  await submit(page);
  expect(await libvirt.virsh("domblklist", "docs")).toContain(directory);
});

test("protects a running domain with one dialog", async ({ page }) => {
  await page.goto(origin);
  await button(page, "Protect a VM").click();
  await page.getByLabel("Domain", { exact: true }).selectOption(`${libvirt.uri}#web`);
  await page.getByLabel("Pool", { exact: true }).selectOption("main");
  await page.getByRole("checkbox", { name: "backup" }).check();
  await page.getByLabel("History at the destinations").fill("30d");
  await dialog(page).getByLabel("Boot test").selectOption("Every week");
  await page.getByLabel("Pattern").fill("(");
  await page.keyboard.press("Enter");
  await expect(dialog(page).getByRole("alert")).toContainText("“Pattern”: Unclosed group");

  await page.getByLabel("Pattern").fill("login:");
  await page.keyboard.press("Enter");
  await expect(dialog(page)).toContainText("Replica: replicate to backup");
  await expect(dialog(page)).toContainText("Retention: backup keeps 30 daily");
  await button(dialog(page), "Protect").press("Enter");
  await expect(notices(page)).toContainText("web is protected.", { timeout: 180_000 });
  await expect(region(page, "Protection")).toContainText(
    /keeps 7 daily.*to backup.*booted.*every week/,
  );
  expect(await libvirt.virsh("domblklist", "web")).toContain(join(libvirt.folder, "main"));
});

test("counts saved memory in what a delete frees", async ({ page }) => {
  await page.goto(`${origin}/vms/web`);
  await button(page, "Take snapshot").click();
  await page.getByRole("textbox", { name: "Name" }).fill("lunch");
  await page.getByLabel("Save the memory too").check();
  await submit(page);
  await snapshot(page, "lunch").check();
  const vm = await (
    await page.request.get(`${origin}/api/v1/vms/web`, { headers: headersOf(login) })
  ).json();
  const { memoryBytes } = vm.snapshots.at(-1);
  expect(memoryBytes).toBeGreaterThan(0);
  await expect(page.getByText("Of that, saved memory")).toBeVisible();
  const freed = await page.getByTestId("freed").locator("data").getAttribute("value");
  expect(Number(freed)).toBeGreaterThanOrEqual(memoryBytes);
});

test("maps the disk of a running VM", async ({ page }) => {
  const located = page.waitForResponse(/\/where\?/);
  await page.goto(`${origin}/vms/web/map`);
  expect((await located).status()).toBe(200);
});

test("asks for the memory that libvirt needs with two hosts", async ({ page }) => {
  for (const host of ["one", "two"]) await site.varve("pool", "add-host", "main", host);
  await page.goto(`${origin}/vms/web`);
  await button(page, "Take snapshot").click();
  await expect(dialog(page)).toContainText("libvirt needs it for a compute snapshot");
  await page.getByRole("textbox", { name: "Name" }).fill("inside");
  await page.getByLabel("Save the memory too").check();
  await submit(page);
  await expect(snapshot(page, "inside")).toBeVisible();
  await site.varve("vm", "delete", "web@inside", "--yes");
  for (const host of ["one", "two"]) await site.varve("pool", "remove-host", "main", host);
});

test("resets a clone to another version, changes its expiry and deletes it", async ({ page }) => {
  await libvirt.define("gold");
  await site.varve("vm", "adopt", `${libvirt.uri}#gold`, "--pool", "main");
  await site.varve("vm", "snapshot", "gold@jan");
  await page.goto(`${origin}/vms/gold`);
  await snapshot(page, "jan").check();
  await button(page, "Clone").click();
  await dialog(page).getByLabel("Expires").fill("2h");
  await page.getByLabel("Start after cloning").check();
  await submit(page);
  await site.varve("vm", "snapshot", "gold@feb");

  await page.goto(`${origin}/vms/gold-clone`);
  await expect(page.getByText("@jan, which is outdated. It is stopped and deleted")).toBeVisible();
  await choose(page, "Reset clone", "More actions for gold-clone");
  await dialog(page).getByLabel("Version").selectOption("gold@feb");
  await plan(page, "powered off and started again");
  await submit(page);
  await expect(page.getByText("@feb, which is its newest version")).toBeVisible();

  await choose(page, "Change expiry", "More actions for gold-clone");
  await dialog(page).getByLabel("Expires").fill("never");
  await submit(page);
  await expect(page.getByText("It is stopped and deleted")).toBeHidden();

  await choose(page, "Delete VM", "More actions for gold-clone");
  await expect(dialog(page)).toContainText("powered off first");
  await submit(page);
  expect(await libvirt.virsh("list", "--all")).not.toContain("gold-clone");
});

test("resumes a clone, and resets it to that moment", async ({ page }) => {
  await libvirt.virsh("start", "gold");
  await site.varve("vm", "snapshot", "gold@warm", "--memory");
  await libvirt.virsh("destroy", "gold");
  const reason = () => libvirt.virsh("domstate", "gold-clone", "--reason");
  await page.goto(`${origin}/vms/gold`);
  await snapshot(page, "warm").check();
  await button(page, "Clone").click();
  await page.getByLabel("Resume from the snapshot's memory").check();
  await expect(page.getByLabel("New identity with cloud-init")).toBeHidden();
  await submit(page);
  expect(await reason()).toContain("running (unpaused)");

  await libvirt.virsh("destroy", "gold-clone");
  await page.goto(`${origin}/vms/gold-clone`);
  await choose(page, "Reset clone", "More actions for gold-clone");
  await page.getByLabel("Resume from the snapshot's memory").check();
  await plan(page, "gold@warm");
  await submit(page);
  expect(await reason()).toContain("running (unpaused)");
  await site.varve("vm", "delete", "gold-clone", "--force", "--yes");
});

test("clones a VM with cloud-init", async ({ page }) => {
  await libvirt.define("debian");
  await site.varve("vm", "adopt", `${libvirt.uri}#debian`, "--pool", "main");
  await site.varve("vm", "snapshot", "debian@v1");
  await page.goto(`${origin}/vms/debian`);
  await snapshot(page, "v1").check();
  await button(page, "Clone").click();
  await page.getByLabel("New identity with cloud-init").check();
  await page.getByLabel("User data").fill("timezone: UTC");
  await page.getByLabel("Start after cloning").check();
  await expect(dialog(page)).toContainText("--cloud-init user-data.yaml --start");
  await submit(page);
  await expect(notices(page)).toContainText("#cloud-config");
  expect(await libvirt.virsh("domblklist", "debian-clone")).toContain("vdb");

  await page.goto(`${origin}/vms/debian-clone`);
  await choose(page, "Flatten", "More actions for debian-clone");
  await plan(page, "main/debian-clone");
  await submit(page);

  await libvirt.virsh("destroy", "debian-clone");
  for (const vm of ["debian-clone", "debian"])
    await site.varve("vm", "delete", vm, "--undefine", "--yes");
});

test("shows a boot test after a reload, and reports its failure", async ({ page }) => {
  await page.goto(`${origin}/vms/web/protection`);
  await button(page, "Test boot").click();
  await expect(page.getByLabel("Pattern")).toHaveValue("login:");
  await page.getByLabel("Pattern").fill("never printed");
  await page.getByLabel("Time-out").fill("1h");
  await page.keyboard.press("Enter");
  await expect(button(page, "Cancel Boot test: web")).toBeVisible();

  await page.reload();
  await expect(region(page, "Running actions")).toContainText("Boot test: web");
  await page.getByRole("link", { name: "Activity" }).click();
  await expect(region(page, "Running work")).toContainText("Boot test: web");
  await failBootTest();
  await expect(notices(page)).toContainText("Boot test: web has failed.");

  await page.getByRole("link", { name: "Overview" }).click();
  await expect(region(page, "Needs attention")).toContainText("failed its boot test");
});

test("tests and restores a replica, and starts, stops and deletes the new VM", async ({ page }) => {
  await page.goto(origin);
  await expect(region(page, "Replicas on this host")).toContainText("web replica in backup");
  await expect(page.getByRole("table")).not.toContainText("backup/web");
  await button(page, "Test backup/web").click();
  await expect(page.getByLabel("Pattern")).toHaveValue("login:");
  await submit(page);
  await expect(notices(page)).toContainText(/backup\/web@\S+ booted/);

  await button(page, "Restore backup/web").click();
  await expect(page.getByLabel("libvirt", { exact: true })).toHaveValue(libvirt.uri);
  await expect(page.getByLabel("New name")).toHaveValue("web-restored");
  await page.getByLabel("Snapshot", { exact: true }).selectOption({ index: 1 });
  await page.getByText("More settings").click();
  await page.getByLabel("Other networks").fill("office=lab");
  await plan(page, "no interface on a network or bridge 'office'");
  await page.getByLabel("Other networks").clear();
  await plan(page, "web-restored continues from");
  await submit(page);
  await expect(title(page)).toHaveText("web-restored");

  await button(page, "Start").click();
  await expect(notices(page)).toContainText("Started web-restored.");
  expect(await libvirt.virsh("domstate", "web-restored")).toBe("running");
  await button(page, "Stop").click();
  await page.getByLabel("Power off instead").check();
  await submit(page);

  await expect(button(page, "Start")).toBeVisible();
  await choose(page, "Delete VM");
  await submit(page);
  expect(await libvirt.virsh("list", "--all", "--name")).not.toContain("web-restored");
});

/** Replaces a text in the boot sector of the replica. */
function editReplica(from: string, to: string) {
  const layers = join(libvirt.folder, "backup/layers");
  for (const name of readdirSync(layers).filter((each) => each.endsWith(".qcow2"))) {
    const file = join(layers, name);
    const bytes = readFileSync(file);
    if (!bytes.includes(from)) continue;
    bytes.write(to, bytes.indexOf(from));
    chmodSync(file, 0o640);
    writeFileSync(file, bytes);
    chmodSync(file, 0o440);
  }
}

test("restores a VM in place after the loss of its file", async ({ page }) => {
  if ((await libvirt.virsh("domstate", "web")) !== "shut off")
    await libvirt.virsh("destroy", "web");
  rmSync((await site.varve("disk", "path", "main/web")).trim());
  await page.goto(`${origin}/vms/web`);
  await button(page, "Restore in place").click();
  await plan(page, "web continues from");
  await submit(page);
  await expect(notices(page)).toContainText("Restored web from");
  await libvirt.virsh("start", "web");
});

test("runs the fix of a finding from the overview", async ({ page }) => {
  await libvirt.virsh("destroy", "web");
  rmSync((await site.varve("disk", "path", "main/web")).trim());
  await page.goto(origin);
  await button(region(page, "Needs attention"), "Restore").click();
  await expect(dialog(page)).toContainText("varve vm restore backup/web --replace --start");
  await submit(page);
  await expect(notices(page)).toContainText("Fixed main/web.");
  expect(await libvirt.virsh("domstate", "web")).toBe("running");
});

test("discards a restore that damage has interrupted", async ({ page }) => {
  editReplica("login:", "LOGIN:");
  const target = ["--pool", "main", "--as", "web-drill", "--libvirt", libvirt.uri];
  await expect(site.varve("vm", "restore", "backup/web", ...target)).rejects.toThrow("checksum");
  editReplica("LOGIN:", "login:");
  // The server may have recorded the damage meanwhile.
  await site.varve("scrub", "backup");

  await page.goto(`${origin}/protection`);
  await expect(region(page, "Unfinished restores")).toContainText("web-drill into main");
  await button(page, "Discard").click();
  await submit(page);
  await expect(region(page, "Unfinished restores")).toHaveCount(0);
  expect(await site.varve("disk", "list")).not.toContain("web-drill");
});

test("reverts to a state that only the replica has", async ({ page }) => {
  for (const name of ["old", "new"]) await site.varve("vm", "snapshot", `web@${name}`);
  await site.varve("replica", "send", "vm:web", "backup", "--no-snapshot");
  await site.varve("vm", "delete", "web@old", "--yes");

  await page.goto(`${origin}/vms/web/timeline`);
  const row = region(page, "Timeline")
    .getByRole("listitem")
    .filter({ has: button(page, "Revert to old") });
  await expect(row).toContainText("backup");
  await expect(row).not.toContainText("on the VM");
  await button(page, "Revert to old").click();
  await expect(dialog(page)).toContainText("first fetched from backup");
  await submit(page);
  await expect(row).toContainText("on the VM");
});

test("reports a step of a protection that fails, and ends the protection", async ({ page }) => {
  await page.goto(`${origin}/vms/web/protection`);
  await button(page, "Protect").click();
  await expect(page.getByRole("checkbox", { name: "backup" })).toBeChecked();
  await expect(page.getByLabel("Pattern")).toHaveValue("login:");
  await page.getByLabel("Pattern").fill("never printed");
  await plan(page, "Boot test: boot the newest snapshot");
  await button(dialog(page), "Protect").click();
  await failBootTest();
  await expect(notices(page).locator("[data-tone=bad]")).toContainText(
    /The protection of web is incomplete.*Boot test: the guest stopped/,
  );

  await choose(page, "End protection", "More actions for web");
  await submit(page);
  await expect(region(page, "Schedule")).toContainText("No schedule");
  await expect(button(page, "Restore backup/web")).toBeVisible();
});
