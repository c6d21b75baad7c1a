// SPDX-License-Identifier: Apache-2.0
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type Locator, type Page, test } from "@playwright/test";
import axe from "axe-core";
import { Cockpit } from "./cockpit";
import { Libvirt } from "./libvirt";
import { button, Site } from "./site";

// The tests follow one session of an administrator.
test.describe.configure({ mode: "serial" });
test.skip(process.getuid?.() !== 0, "Cockpit's login needs root");

const MARKUP = "<script>document.title = 'displayed'</script>";
const BINARY = randomBytes(3 << 20);

let libvirt: Libvirt;
let site: Site;
let cockpit: Cockpit;
let page: Page;
/** The document in Varve's frame, and its dialog. */
let varve: Locator;
let dialog: Locator;
const faults: string[] = [];

test.beforeAll(async ({ browser }) => {
  libvirt = new Libvirt();
  site = new Site();
  cockpit = new Cockpit(site);
  await Promise.all([libvirt.start(), cockpit.start()]);
  for (const pool of ["main", "backup"])
    await site.varve("pool", "create", pool, await libvirt.directory(pool));
  const files = join(site.folder, "files");
  mkdirSync(files);
  writeFileSync(join(files, "grüße 1.html"), MARKUP);
  writeFileSync(join(files, "data.bin"), BINARY);
  const image = join(libvirt.folder, "images/web.qcow2");
  execFileSync("/usr/sbin/mkfs.ext4", ["-q", "-d", files, `${files}.raw`, "16M"]);
  execFileSync("/usr/bin/qemu-img", ["convert", "-O", "qcow2", `${files}.raw`, image]);
  await libvirt.give(image);
  await libvirt.define("web", image);
  await libvirt.define("mail");

  page = await (await browser.newContext()).newPage();
  page.on("pageerror", ({ stack }) => stack?.includes("/varve/") && faults.push(stack));
  page.context().on("console", (line) => {
    if (
      line.text().includes("Content Security Policy") &&
      line.location().url.match(/\/varve(-manual)?\//)
    )
      faults.push(line.text());
  });
  varve = page.frameLocator("iframe[name$='/varve']").locator(":root");
  dialog = varve.getByRole("dialog");
});

test.afterEach(() => expect(faults).toEqual([]));

test.afterAll(async () => {
  await page?.context().close();
  await cockpit.stop();
  await site.remove();
  await libvirt.remove();
});

const title = () => varve.getByRole("heading", { level: 1 });
const notices = () => varve.getByRole("status", { name: "Notifications" });
const link = (name: string) => varve.getByRole("link", { name, exact: true }).first();
const snapshot = (name: string) => varve.getByLabel(`Select ${name}`, { exact: true });
const plan = () => dialog.getByRole("region", { name: "Plan" });
const open = (path: string) => page.goto(`${cockpit.url}#${path}`);

async function submit() {
  await dialog.locator("button[type=submit]").click();
  await expect(dialog).toBeHidden();
}

async function showPlan(text: string) {
  await button(dialog, "Show the plan").click();
  await expect(plan()).toContainText(text);
}

async function expectAccessible() {
  await expect(varve.locator("[aria-label=Loading], [aria-busy=true], .updating")).toHaveCount(0);
  const frame = page.frame({ url: /\/varve\/index\.html/ });
  await frame?.evaluate(axe.source);
  const results = await frame?.evaluate<axe.AxeResults>("axe.run()");
  expect(
    results?.violations.filter(({ impact }) => impact === "serious" || impact === "critical"),
  ).toEqual([]);
}

test("asks for administrative access, and offers to start the server", async () => {
  await cockpit.logIn(page);
  await expect(page.getByRole("link", { name: "VM backups (Varve)" })).toBeVisible();
  await expect(title()).toHaveText("Administrative access is required");
  await expectAccessible();
  await cockpit.becomeAdministrator(page);
  await expect(title()).toHaveText("The Varve server is not running");

  writeFileSync(cockpit.systemctl, "echo Unit is masked. >&2; exit 1");
  await button(varve, "Start the server").click();
  await expect(varve.getByRole("alert")).toContainText("Unit is masked.");
  await expectAccessible();

  const call = join(site.folder, "call");
  writeFileSync(cockpit.systemctl, `echo "$(id -un) $*" >'${call}'`);
  await button(varve, "Start the server").click();
  await expect
    .poll(() => existsSync(call) && readFileSync(call, "utf8"))
    .toBe("root enable --now varve-serve.service\n");
  await site.start("console", "--home", site.home);
  await expect(button(varve, "Protect a VM")).toBeVisible();
});

test("protects a VM: the plan and the button are in sight, and Enter does not confirm", async () => {
  await button(varve, "Protect a VM").click();
  await dialog.getByLabel("Domain", { exact: true }).selectOption("Another domain…");
  await dialog.getByRole("textbox", { name: "Another domain" }).fill(`${libvirt.uri}#web`);
  await dialog.getByRole("checkbox", { name: "backup" }).check();
  await button(dialog, "Show the plan").press("Enter");
  await expect(plan()).toContainText("replicate to backup");
  await page.keyboard.press("Enter");
  const time = dialog.getByLabel("Time of daily snapshots");
  await time.fill("02:30");
  await time.press("Enter");
  await expect(plan()).toContainText("02:30");
  await time.press("Enter");
  const protect = button(dialog, "Protect");
  await protect.dispatchEvent("click", { detail: 2 });
  for (const [width, height] of [
    [360, 640],
    [1280, 800],
  ] as const) {
    await page.setViewportSize({ width, height });
    await expect(protect).toBeInViewport({ ratio: 1 });
    await expect(plan().getByRole("listitem").first()).toBeInViewport({ ratio: 1 });
    await expectAccessible();
  }
  await expect(plan().getByRole("listitem").last()).toBeInViewport({ ratio: 1 });
  expect(await site.varve("audit")).not.toContain("protectVm");
  await submit();
  await expect(notices()).toContainText("web is protected.");
  await expect(page).toHaveURL(`${cockpit.url}#/vms/web/protection`);
});

test("takes a snapshot and reverts to it, and the audit log names the login", async () => {
  await open("/vms/web");
  await button(varve, "Take snapshot").click();
  await dialog.getByRole("textbox", { name: "Name" }).fill("lunch");
  await submit();
  await snapshot("lunch").check();
  await button(varve, "Revert").click();
  await submit();
  await expect(notices()).toContainText("Reverted to lunch.");
  for (const actor of ["root", cockpit.user])
    expect(await site.varve("audit", "--actor", actor)).toMatch(
      /root \(reported login: varve-admin\).*web@lunch/,
    );
});

test("keeps the view in Cockpit's URL, and follows events and the theme", async () => {
  await expect(page).toHaveURL(/#\/vms\/web\?select=[0-9a-f-]{36}$/);
  await page.reload();
  await expect(snapshot("lunch")).toBeChecked();
  await expect(link("Settings")).toHaveAttribute("href", "/varve#/settings");
  await link("Settings").click();
  await expect(page).toHaveURL(/#\/settings/);
  await page.evaluate(() => history.back());
  await expect(snapshot("lunch")).toBeChecked();

  // Without the periodic refresh, only an event updates the next view.
  await varve.evaluate(() => void Object.assign(window, { setInterval: () => 0 }));
  await open("/settings/tokens");
  await expect(varve.getByText("No tokens")).toBeVisible();
  await site.varve("token", "create", "grafana", "--role", "viewer");
  await expect(button(varve, "Revoke grafana")).toBeVisible();

  await link("Overview").click();
  await varve.getByRole("searchbox").pressSequentially("main/web");
  await expect(page).toHaveURL(/main%2Fweb$/);
  await button(page, "Session").click();
  await page.locator("#dark").click();
  await expect(varve).toHaveAttribute("data-mantine-color-scheme", "dark");
  await page.reload();
  await expect(varve.getByRole("searchbox")).toHaveValue("main/web");
  await expectAccessible();
});

test("downloads a guest's files, and never displays one", async () => {
  async function download(start: () => Promise<unknown>) {
    const [file] = await Promise.all([page.waitForEvent("download"), start()]);
    return { name: file.suggestedFilename(), content: readFileSync(await file.path()) };
  }
  await open("/vms/web/files?snapshot=lunch");
  const binary = await download(() => link("Download data.bin").click());
  expect(binary.name).toBe("data.bin");
  expect(binary.content.equals(BINARY)).toBe(true);

  const url = await link("Download grüße 1.html").evaluate((a: HTMLAnchorElement) => a.href);
  const opened = await download(() => page.evaluate((to) => location.assign(to), url));
  expect(opened.content.toString()).toBe(MARKUP);
  expect((await page.request.get(url)).headers()).toMatchObject({
    "content-type": "application/octet-stream",
    "content-disposition": "attachment; filename*=UTF-8''gr%C3%BC%C3%9Fe%201.html",
    "content-security-policy": expect.stringContaining("sandbox"),
  });
  // An error must not be saved as the file.
  await site.varve("vm", "delete", "web@lunch", "--yes");
  expect((await page.request.get(url)).status()).toBe(404);
});

test("opens the manual, and searches it", async () => {
  test.skip(!process.env.CI && !existsSync("../target/manual/html"), "the manual is not built");
  const [manual] = await Promise.all([page.context().waitForEvent("page"), link("Manual").click()]);
  await manual.waitForLoadState();
  await manual.keyboard.press("/");
  await manual.getByRole("searchbox").pressSequentially("cockpit");
  await manual
    .getByRole("link", { name: /Use Varve in Cockpit/ })
    .first()
    .click();
  await expect(manual.getByRole("heading", { name: "Use Varve in Cockpit" })).toBeVisible();
  await manual.close();
});

test("shows progress, also after a reload, and cancels", async () => {
  await open("/protection");
  await button(varve, "Scrub main").click();
  await dialog.getByLabel("Bytes per second").fill("64K");
  await page.keyboard.press("Enter");
  await expect(button(dialog, "Cancel Scrub")).toBeInViewport({ ratio: 1 });
  await page.reload();
  await expect(varve.getByRole("progressbar")).toBeAttached();
  await button(varve, "Cancel Scrub").click();
  await expect(notices()).toContainText("Scrub was cancelled.");
});

test("saves and removes the rule for all VMs", async () => {
  await open("/");
  await button(varve, "Back up this host").click();
  await dialog.getByLabel("Back up to", { exact: true }).selectOption("backup");
  await dialog.getByText("More settings").click();
  await dialog.getByLabel("libvirt connection").fill(libvirt.uri);
  await expect(dialog.getByLabel("Pool for the mirrors")).toHaveValue("main");
  await dialog.getByLabel("History at the destinations").fill("30d");
  await dialog.getByLabel("Read only the changes").check();
  await showPlan("Protects 2 VMs now");
  await expect(plan()).toContainText(/keeps 30 daily/i);
  await expect(plan()).toContainText(/as tainted/);
  await expectAccessible();
  await submit();
  expect(await site.varve("schedule", "list")).toContain("VM mail");

  await open("/vms/mail");
  await button(varve, "Protect").click();
  await dialog.getByText("More settings").click();
  await dialog.getByLabel("Read only the changes").selectOption("No");
  await showPlan("leave in place");
  await expect(plan()).not.toContainText("as tainted");
  await button(dialog, "Cancel").click();

  await open("/");
  await button(varve, "More actions for the backups").click();
  await varve.getByRole("menuitem", { name: "Stop the backups" }).click();
  await showPlan("Protection ends for mail.");
  await submit();
  expect(await site.varve("schedule", "list")).not.toContain("VM mail");
});

test("restores a VM from its replica", async () => {
  await button(varve, "Restore backup/web").click();
  await expect(dialog.getByLabel("libvirt", { exact: true })).toHaveValue(libvirt.uri);
  await expect(dialog.getByLabel("New name")).toHaveValue("web-restored");
  await showPlan("web-restored continues from");
  await submit();
  await expect(title()).toHaveText("web-restored");
});

test("shows a lost VM in Cockpit's menu before the page is opened", async () => {
  await libvirt.virsh("undefine", "web");
  await page.goto(new URL("/users", cockpit.url).href);
  const entry = page.getByRole("listitem").filter({ hasText: "VM backups (Varve)" });
  await entry.locator("[id$='-error']").hover();
  await expect(page.getByRole("tooltip")).toHaveText("1 problem found, affecting web");
  await entry.getByRole("link").click();
  await expect(link("Settings")).toHaveAttribute("href", "/varve#/settings");
});

test("notices a killed server, and the end of administrative access", async () => {
  await site.stop("SIGKILL");
  await link("Settings").click();
  await expect(button(varve, "Start the server")).toBeVisible();
  await site.start("console", "--home", site.home);
  await expect(varve.getByText("Disconnected from the server")).toBeHidden();
  await page.locator("button.ct-unlocked:visible").click();
  await button(page, "Limit access").click();
  await expect(title()).toHaveText("Administrative access is required");
});
