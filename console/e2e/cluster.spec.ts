// SPDX-License-Identifier: Apache-2.0
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { button, Site, submit, test } from "./site";

/** A loopback address of the test's own, and a port that is free on it. */
async function endpoint(host: number): Promise<string[]> {
  const address = `127.77.${process.pid % 250}.${host}`;
  const probe = createServer().listen(0, address);
  await once(probe, "listening");
  const { port } = probe.address() as AddressInfo;
  await once(probe.close(), "close");
  return ["--address", address, "--port", `${port}`];
}

function startHost(site: Site, name: string): Promise<string> {
  mkdirSync(site.home);
  writeFileSync(join(site.home, "host-name"), name);
  return site.start("console", "--home", site.home);
}

test("adds a host, puts it into maintenance, and shows its failure", async ({ page, site }) => {
  const second = new Site();
  const [url] = await Promise.all([startHost(site, "h1"), startHost(second, "h2")]);
  await site.varve("cluster", "create", ...(await endpoint(1)));
  try {
    await page.goto(url);
    await page.getByRole("link", { name: "Cluster" }).click();
    await expect(page.getByText("has a quorum")).toBeVisible();
    await button(page, "Add host").click();
    await button(page, "Create a join token").click();
    const line = await page.getByRole("dialog").locator("code").innerText();
    await page.keyboard.press("Escape");
    await second.varve("cluster", "join", line.split(/\s+/)[3] ?? "", ...(await endpoint(2)));

    const row = page.getByRole("listitem").filter({ hasText: "h2" });
    await row.getByRole("button", { name: "Maintenance" }).click();
    await submit(page);
    await row.getByRole("button", { name: "End maintenance" }).click();
    await expect(row.getByText("maintenance", { exact: true })).toHaveCount(0);

    await second.stop("SIGKILL");
    await expect(row.getByText("down", { exact: true })).toBeVisible();
    await row.getByRole("button", { name: "Take over" }).click();
    await expect(page.getByRole("dialog")).toContainText("varve host takeover h2 --restart");
  } finally {
    await second.remove();
    // Stops the etcd.
    await site.varve("cluster", "leave", "--force");
  }
});
