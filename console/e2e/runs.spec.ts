// SPDX-License-Identifier: Apache-2.0
// A night that another process runs, in which one VM fails, and its report.
import { type ChildProcess, execFileSync, spawn } from "node:child_process";

import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { expect, type Page } from "@playwright/test";
import { findings } from "./findings";
import { Host } from "./host";
import { button, dialog, notices, submit, test } from "./site";

test.describe.configure({ mode: "serial" });

type Mail = { headers: Record<string, string>; text: string };

let host: Host;
let smtp: ChildProcess;
let port: string;

const inbox = () => join(host.site.folder, "inbox");
const mails = (): Mail[] =>
  readdirSync(inbox())
    .filter((name) => name.endsWith(".json"))
    .map((name) => JSON.parse(readFileSync(join(inbox(), name), "utf8")));
const image = (vm: string) => join(host.libvirt.folder, `images/${vm}.qcow2`);
const region = (page: Page, name: string) => page.getByRole("region", { name, exact: true });

/** At 1 MiB/s, the backup of the new data lasts until it is cancelled. */
async function changeWeb(pattern: number, rate: string) {
  execFileSync("/usr/bin/qemu-io", ["-c", `write -P ${pattern} 1M 200M`, image("web")]);
  await limit(rate);
}

const limit = (rate: string) => host.site.varve("pool", "set", "main", "--read-rate", rate);

const upkeep = () =>
  host.site.varve("upkeep").then(
    () => 0,
    (error: { code: number }) => error.code,
  );

test.beforeAll(async () => {
  test.setTimeout(300_000);
  host = new Host();
  await host.start();
  for (const name of ["app", "db", "web"]) await host.libvirt.define(name);
  execFileSync("/usr/bin/qemu-img", ["resize", image("web"), "256M"]);
  const rule = "vm protect --all --direct --pool main --keep 7d --to repo::offsite --libvirt";
  expect(await once(host.site.daysAgo(1, ...rule.split(" "), host.libvirt.uri), "exit")).toEqual([
    0,
    null,
  ]);
  mkdirSync(inbox());
  const server = spawn("../dev/test-smtp", [inbox(), "starttls"]);
  smtp = server;
  port = `${await once(server.stdout, "data")}`.trim();
});

test.beforeEach(({ context }) => host.logIn(context));

test.afterAll(async () => {
  smtp.kill();
  await host.remove();
});

test("a hook sends mail through a server that requires TLS and a login", async ({ page }) => {
  await page.goto(`${host.origin}/settings/hooks`);
  await button(page, "Add hook").click();
  await dialog(page).getByLabel("Name").fill("mail");
  await page.getByLabel("Event").selectOption("report");
  await page.getByLabel("Email address, command or URL").fill("ops@example.org");
  await page.getByLabel(/^Mail server/).fill(`smtp://127.0.0.1:${port}`);
  await page.getByLabel("Mail login").fill("varve@example.org");
  await page.getByLabel("Mail password").fill("open sesame");
  await page.getByLabel("Trusted certificate").fill(readFileSync(join(inbox(), "ca.pem"), "utf8"));
  expect(await findings(page)).toEqual([]);
  await submit(page);
  await button(page, "Change").click();
  await page.getByLabel("Sender").fill("backups@example.org");
  await submit(page);
  await button(page, "Test").click();
  await expect(notices(page)).toContainText("The hook mail succeeded.");
  expect(mails().map(({ headers }) => headers.From)).toEqual(["backups@example.org"]);
});

test("the night is followed, cancelled, repeated and reported", async ({ page }) => {
  test.slow();
  await changeWeb(1, "1M");
  renameSync(image("db"), `${image("db")}.away`);
  const cancelled = upkeep();
  await page.goto(`${host.origin}/activity`);
  await region(page, "Running work").getByRole("link", { name: "Show its VMs" }).click();
  await expect(page.getByRole("progressbar", { name: "Progress of web" })).toBeVisible();
  await expect(region(page, "VMs")).toContainText(/db failed.*web running.*app succeeded/);
  expect(await findings(page)).toEqual([]);
  await button(page, "Cancel the run").click();
  expect(await cancelled).not.toBe(0);
  await expect(region(page, "VMs")).toContainText("web cancelled");

  await limit("0");
  expect(await upkeep()).toBe(1);
  const report = mails().at(-1);
  expect(report?.headers.Subject).toMatch(/: 1 failed \(db\), .*backed up.*; 1 problem found$/);
  expect(report?.text).toMatch(/^db: failed\n.*db\.qcow2/ms);
  expect(report?.text).toMatch(/^web: backed up.*\n.*\n {2}took .*, read 2\d.* MiB, stored/m);

  await page.getByRole("link", { name: "All runs" }).click();
  const cells = (vm: string) =>
    region(page, "Last 30 nights").getByRole("link", { name: `${vm},` });
  await expect(cells("app")).toHaveText(["✓", "✓"]);
  await expect(cells("db")).toHaveText(["✓", "×"]);
  expect(await findings(page)).toEqual([]);
  await cells("db").last().click();
  await page.reload();
  await expect(region(page, "VMs").getByRole("listitem").first()).toContainText(
    /db failed.*db\.qcow2/,
  );

  await page.goto(host.origin);
  const status = await host.site.varve("status").catch((error: { stdout: string }) => error.stdout);
  await expect(region(page, "Verdict").locator("strong")).toHaveText(status.split("\n")[0] ?? "");
});

test("an extra backup survives its tab", async ({ page }) => {
  renameSync(`${image("db")}.away`, image("db"));
  await changeWeb(2, "50M");
  await page.goto(host.origin);
  await button(page, "Back up now").click();
  const accepted = page.waitForResponse((response) => response.status() === 202);
  await dialog(page).locator("button[type=submit]").click();
  const { id } = await (await accepted).json();
  await page.close();
  await expect.poll(async () => (await host.call("GET", `/operations/${id}`)).state).toBe("done");
  expect(await host.call("GET", `/runs/${id}`)).toMatchObject({
    state: "succeeded",
    vms: ["app", "db", "web"].map((name) => ({ name, destinations: ["repo::offsite"] })),
  });
});
