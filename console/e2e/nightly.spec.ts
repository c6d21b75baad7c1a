// SPDX-License-Identifier: Apache-2.0
// From an empty home to a backed-up host and back, without a command of Varve.

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, type Page } from "@playwright/test";
import { findings } from "./findings";
import { Libvirt } from "./libvirt";
import { applyLogin, type Login, loginOf } from "./login";
import { button, choose, dialog, notices, plan, prose, Site, submit, test } from "./site";

test.describe.configure({ mode: "serial" });

let libvirt: Libvirt;
let site: Site;
/** On another file system than the images. */
let drive: string;
let origin: string;
let login: Login | undefined;

const mail: string[] = [];
const smtp = createServer((socket) => {
  let inBody = false;
  socket.write("220 ready\r\n");
  createInterface({ input: socket, crlfDelay: Number.POSITIVE_INFINITY }).on("line", (line) => {
    mail.push(line);
    if (inBody && line !== ".") return;
    inBody = line === "DATA";
    socket.write(inBody ? "354 continue\r\n" : "250 ok\r\n");
  });
});

test.beforeAll(async () => {
  libvirt = new Libvirt();
  site = new Site();
  drive = mkdtempSync("/dev/shm/varve-drive-");
  await once(smtp.listen(0, "127.0.0.1"), "listening");
  await libvirt.start();
  await libvirt.give(drive);
  for (const name of ["mail", "scratch", "web"]) await libvirt.define(name);
});

test.beforeEach(async ({ page, context }) => {
  if (login) await applyLogin(context, login);
  // The domains of this machine's own libvirt would change the table.
  await page.route("**/api/v1/domains", (route) =>
    route.fulfill({ json: [{ name: `${libvirt.uri}#scratch` }] }),
  );
});

test.afterAll(async () => {
  smtp.close();
  await site.remove();
  await libvirt.remove();
  rmSync(drive, { recursive: true, force: true });
});

const region = (page: Page, name: string) => page.getByRole("region", { name, exact: true });
const card = (page: Page) => region(page, "Backups of this host");
const image = (vm: string) => join(libvirt.folder, `images/${vm}.qcow2`);
const qemuIo = (vm: string, command: string) =>
  execFileSync("/usr/bin/qemu-io", ["-c", command, image(vm)]);

async function expectPresentable(page: Page) {
  expect(await findings(page)).toEqual([]);
  expect(await prose(page.locator("body"))).not.toMatch(/\s--[a-z]|\/layers\/|repo::/);
}

async function backUpNow(page: Page) {
  await button(page, "Back up now").click();
  await submit(page);
  await expect(notices(page)).toContainText("Backed up 2 of 2 VMs.");
}

test("one dialog with five fields mirrors the host", async ({ page }) => {
  await page.goto(await site.start("console", "--home", site.home));
  origin = new URL(page.url()).origin;
  login = await loginOf(page);
  await expectPresentable(page);
  await region(page, "Get started").getByRole("button").first().click();
  await page.getByLabel("Back up to", { exact: true }).selectOption("new mirrors");
  const fields = dialog(page).locator("input:visible, select:visible");
  await expect(fields).toHaveCount(5);
  await page.getByLabel("Directory").fill(drive);
  await page.getByLabel("Report failures to").fill("ops@example.org");
  await page.getByText("More settings").click();
  await page.getByLabel("VMs to leave out").fill("scr*");
  await page
    .getByLabel("Mail server")
    .fill(`smtp://127.0.0.1:${(smtp.address() as AddressInfo).port}`);
  await page.getByLabel("libvirt connection").fill(libvirt.uri);
  await page.getByText("More settings").click();
  await page.getByLabel("Start at").fill("at night");
  await plan(page, "Create the pool backup");
  for (const field of await fields.all()) await expect(field).toBeInViewport({ ratio: 1 });
  await expectPresentable(page);

  // The second attempt uses the pool that the first has created.
  await button(page, "Start the backups").click();
  await expect(dialog(page).getByRole("alert")).toContainText("Start at");
  await page.getByLabel("Start at").fill("03:00");
  await plan(page, "Protects 2 VMs now");
  await submit(page);
  expect(mail).toContain("To: ops@example.org");
  await expect(region(page, "Verdict")).toContainText(/^No problems found; 2 of \d+ VMs backed up/);
  await expect(card(page)).toContainText(/every day at 03:00.*mail backed up.*web backed up/);
  await expect(page.getByRole("row", { name: "scratch" })).toContainText("left out");
  await expectPresentable(page);
});

test("a lost image comes first, and is restored from the latest backup", async ({ page }) => {
  qemuIo("web", "write -P 7 64k 4k");
  await page.goto(origin);
  await backUpNow(page);
  rmSync(image("web"));
  await page.reload();
  await expect(region(page, "Verdict")).toContainText("1 problem found, affecting web");
  await expectPresentable(page);
  await button(region(page, "Needs attention"), "Restore").click();
  await expectPresentable(page);
  await submit(page);
  await expect(region(page, "Verdict")).toContainText("No problems");
  qemuIo("web", "read -P 7 64k 4k");
});

test("a VM that was deleted with its image stays on the card, and is restored", async ({
  page,
}) => {
  await libvirt.virsh("undefine", "web");
  rmSync(image("web"));
  await page.goto(origin);
  await expect.soft(card(page)).toContainText(/1 of 2 VMs.*web Missing in libvirt/);
  await button(region(page, "Needs attention"), "Restore").click();
  await submit(page);
  await expect(card(page)).toContainText("2 of 2 VMs");
  expect(await libvirt.virsh("domblklist", "web")).toContain(image("web"));
  qemuIo("web", "read -P 7 64k 4k");
});

test("the card promises no run while upkeep is not running", async ({ page }) => {
  const record = join(site.home, "last-upkeep");
  writeFileSync(record, new Date(Date.now() - 3 * 3_600_000).toISOString());
  await page.goto(origin);
  await expect(card(page)).toContainText("Schedules are not running");
  writeFileSync(record, new Date().toISOString());
});

test("the page of a VM with disks in place restores them, and deletes only mirrors", async ({
  page,
}) => {
  rmSync(image("mail"));
  await page.goto(`${origin}/vms/mail/protection`);
  await expect(region(page, "Protection")).toContainText("mirror in backup");
  await expectPresentable(page);
  await button(page, "Restore in place").click();
  await plan(page, image("mail"));
  await submit(page);
  await choose(page, "Delete its mirrors", "More actions for mail");
  await expect(dialog(page)).toContainText("The VM and its own disks are not changed.");
  await expectPresentable(page);
});

test("a drill boots the backups", async ({ page }) => {
  await page.goto(origin);
  await choose(page, "Run a drill", "More actions for the backups");
  await page.getByLabel("New pool").fill(await libvirt.directory("main"));
  await button(page, "Create the pool").click();
  await page.getByLabel("Pattern").fill("login:");
  await submit(page);
  await expect(region(page, "Last drill")).toContainText(/2 of 2 VMs passed.*web booted/);
  await expectPresentable(page);
});

test("an edit adds a removable drive, which may be away", async ({ page }) => {
  const usb = join(site.folder, "usb");
  await page.goto(origin);
  await button(card(page), "Edit").click();
  await expect(page.getByLabel("Report failures to")).toHaveValue("ops@example.org");
  await page.getByLabel("Back up to", { exact: true }).selectOption("new removable");
  await page.getByLabel("Directory").fill(usb);
  for (const label of [/^Password/, /^Repeat/])
    await page.getByLabel(label).fill("correct-horse-battery");
  await page.getByLabel("I have stored the password").check();
  await plan(page, "except scr* to pool backup, then repository usb, at 03:00");
  await expectPresentable(page);

  // The mock reports a deletion that the server can plan only once the repository exists.
  await page.route("**/api/v1/host-protection", async (route) => {
    if (!route.request().postDataJSON()?.dryRun || !route.request().postDataJSON().to)
      return route.fallback();
    const web = {
      vm: "web",
      ok: true,
      steps: [],
      notes: [],
      authorizedKeys: [],
      retention: [{ deleted: 2 }],
    };
    await route.fulfill({ json: { vms: [web], ended: [], skipped: [], unmatched: [] } });
  });
  await button(page, "Save").click();
  await expect(dialog(page).getByRole("alert")).toContainText("The rule is not saved yet");
  await plan(page, "This deletes history of web");
  await submit(page);
  await expect(card(page)).toContainText("repository usb up to date");
  qemuIo("web", "write -P 8 64k 4k");
  await backUpNow(page);

  renameSync(usb, `${usb}-away`);
  await page.reload();
  await expect(card(page)).toContainText("repository usb away");
  await expect(region(page, "Verdict")).toContainText("No problems");
  await expectPresentable(page);
  await page.getByRole("link", { name: "Backups", exact: true }).click();
  await expect(page.getByText("The drive of usb is away")).toBeVisible();
});

test("a new host gets all VMs back from the second drive", async ({ page, site: next }) => {
  await site.stop();
  for (const vm of ["mail", "web"]) {
    await libvirt.virsh("undefine", vm);
    rmSync(image(vm));
  }
  await page.goto(await next.start("console", "--home", next.home));
  await button(page, "Restore a host").click();
  await page.getByLabel("Directory").fill(drive);
  // A slow overview prolongs the time in which the drive is being added.
  let release = () => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  await page.route("**/api/v1/overview*", (route) => released.then(() => route.continue()));
  await button(page, "Add the drive").click();
  await expect(page.getByLabel("Restore from")).toContainText("repository usb");
  expect(await page.getByLabel("Restore from").inputValue()).not.toBe("repo::usb");
  release();
  await expect(dialog(page)).toContainText("Added the pool backup");
  await expect(page.getByLabel("Pool", { exact: true })).toHaveValue("backup");
  await page.getByLabel("Trust the definitions").check();
  await page.getByText("More settings").click();
  await page.getByLabel("libvirt connection").fill(libvirt.uri);
  await page.getByText("More settings").click();
  await plan(page, "Restores 2 VMs");
  await expectPresentable(page);
  await submit(page);
  await expect(notices(page)).toContainText("Restored 2 VMs.");
  expect(await libvirt.virsh("domblklist", "web")).toContain(image("web"));
  qemuIo("web", "read -P 8 64k 4k");
  await expectPresentable(page);
});

test("a new home restores from a repository, and warns of existing disks", async ({
  page,
  site: next,
}) => {
  await libvirt.virsh("undefine", "mail");
  rmSync(image("mail"));
  qemuIo("web", "write -P 9 64k 4k");
  await page.goto(await next.start("console", "--home", next.home));
  await button(page, "Restore a host").click();
  await button(page, "Add a repository").click();
  await dialog(page).getByLabel("Name").fill("usb");
  await page.getByLabel("Location").fill(join(next.folder, "mistyped"));
  for (const label of [/^Password/, /^Repeat/])
    await page.getByLabel(label).fill("correct-horse-battery");
  await button(page, "Add").click();
  await expect(dialog(page).getByRole("alert")).toContainText("There are no backups in");
  await page.getByLabel("Location").fill(join(site.folder, "usb-away"));
  await submit(page);

  await page.getByRole("link", { name: "Overview", exact: true }).click();
  await button(region(page, "Get started"), "Restore a host").click();
  await page.getByLabel("New pool").fill(await libvirt.directory("restored"));
  await button(page, "Create the pool").click();
  await expect(page.getByLabel("Pool", { exact: true })).toHaveValue("main");
  await expect(page.getByLabel("Restore from")).toHaveValue("repo::usb");
  await page.getByLabel("Trust the definitions").check();
  await page.getByText("More settings").click();
  await page.getByLabel("libvirt connection").fill(libvirt.uri);
  // Without a time, the intact disk of web would keep its data.
  await page.getByLabel("Only backups before").fill("0s");
  await plan(page, "Overwrites the existing disks of web");
  await submit(page);
  await expect(notices(page)).toContainText("Restored 2 VMs.");
  expect(await libvirt.virsh("domblklist", "mail")).toContain(image("mail"));
  qemuIo("web", "read -P 8 64k 4k");
});
