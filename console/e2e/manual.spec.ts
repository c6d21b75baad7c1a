// SPDX-License-Identifier: Apache-2.0
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, type Page } from "@playwright/test";
import { test } from "./site";

const index = resolve("../target/manual/html/index.html");
test.skip(!existsSync(index) && !process.env.CI, "dev/build-manual has not run");

async function search(page: Page, origin: string) {
  const problems: string[] = [];
  page.on("console", (message) => message.type() === "error" && problems.push(message.text()));
  page.on("request", (request) => request.url().startsWith(origin) || problems.push(request.url()));
  await page.waitForLoadState();
  await page.getByRole("button", { name: "Toggle Searchbar" }).click();
  await page.getByRole("searchbox").pressSequentially("subclusters");
  await page.getByRole("link", { name: /» Redirect-on-write/ }).click();
  await expect(page.getByRole("heading", { name: "Redirect-on-write" })).toBeVisible();
  expect(problems).toEqual([]);
}

test("the console opens the manual, which needs no login and no other host", async ({
  page,
  request,
  site,
}) => {
  const url = await site.start("console", "--home", site.home);
  const { origin } = new URL(url);
  await page.setViewportSize({ width: 360, height: 800 });
  await page.goto(url);
  const opened = page.waitForEvent("popup");
  await page.getByRole("link", { name: "Manual", exact: true }).click();
  expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(360);
  await search(await opened, origin);

  for (const path of ["", "/guide/", "/images/console-tree.png"]) {
    await expect(await request.get(`${origin}/manual${path}`)).toBeOK();
  }
  for (const path of ["missing.html", "guide", "..%2Fhtml/index.html", index]) {
    expect([400, 404]).toContain((await request.get(`${origin}/manual/${path}`)).status());
  }
});

test("the manual can be searched without a server", async ({ context }) => {
  // The usual page refuses everything but the server.
  const page = await context.newPage();
  await page.goto(pathToFileURL(index).href);
  await search(page, "file:");
});

const PHRASES: [phrase: string, page: string][] = [
  ["nightly backup", "guide/nightly"],
  ["daily backup", "guide/nightly"],
  ["verify backup", "guide/verify"],
  ["application consistent", "guide/consistency"],
  ["undo upgrade", "guide/snapshots"],
  ["rollback", "guide/snapshots"],
  ["linked clone", "guide/clones"],
  ["golden image", "guide/clones"],
  ["backup all VMs", "guide/nightly"],
  ["offsite backup", "guide/backups"],
  ["USB drive", "guide/drives"],
  ["retention policy", "guide/retention"],
  ["snapshot vs backup", "concepts"],
  ["email", "guide/hooks"],
  ["ransomware", "ransomware"],
  ["immutable backup", "ransomware"],
  ["restore a file", "guide/files"],
  ["restore VM", "guide/restore"],
  ["lost host", "guide/disaster-recovery"],
  ["test restore", "guide/verify"],
  ["disk full", "guide/space"],
  ["high availability", "guide/cluster"],
  ["uninstall", "guide/install"],
];

test("an administrator's phrase finds its page in the first three results", async ({ context }) => {
  const page = await context.newPage();
  await page.goto(pathToFileURL(index).href);
  await page.getByRole("button", { name: "Toggle Searchbar" }).click();
  for (const [phrase, expected] of PHRASES) {
    await page.getByRole("searchbox").fill(phrase);
    // mdBook searches when a key is released.
    await page.getByRole("searchbox").press("End");
    await expect(page.locator("#mdbook-searchresults-header")).toContainText(`'${phrase}'`);
    const found = await page
      .locator("#mdbook-searchresults a")
      .evaluateAll((links) => links.map((link) => link.getAttribute("href")?.split("?")[0]));
    expect.soft(found.slice(0, 3), phrase).toContain(`${expected}.html`);
  }
});
