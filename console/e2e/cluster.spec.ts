// SPDX-License-Identifier: Apache-2.0
import { once } from "node:events";
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { Libvirt } from "./libvirt";
import { button, choose, notices, Site, submit, test } from "./site";

/** A loopback address of the test's own, and a port that is free on it. */
async function endpoint(host: number): Promise<string[]> {
  const address = `127.77.${process.pid % 250}.${host}`;
  const probe = createServer().listen(0, address);
  await once(probe, "listening");
  const { port } = probe.address() as AddressInfo;
  await once(probe.close(), "close");
  return ["--address", address, "--port", `${port}`];
}

function startHost(site: Site, name: string, libvirt: Libvirt): Promise<string> {
  site.environment.LIBVIRT_DEFAULT_URI = libvirt.uri;
  // libvirt migrates through a socket in the home.
  chmodSync(site.folder, 0o711);
  mkdirSync(site.home);
  writeFileSync(join(site.home, "host-name"), name);
  return site.start("console", "--home", site.home);
}

test("adds a host, migrates a VM to it, and takes it over", async ({ page, site }) => {
  const [second, witness] = [new Site(), new Site()];
  const [here, there] = [new Libvirt(), new Libvirt()];
  try {
    await Promise.all([here.start(), there.start()]);
    const [url] = await Promise.all([startHost(site, "h1", here), startHost(second, "h2", there)]);
    await site.varve("cluster", "create", ...(await endpoint(1)));
    await page.goto(url);
    await page.getByRole("link", { name: "Cluster" }).click();
    await expect(page.getByText("has a quorum")).toBeVisible();
    await button(page, "Add host").click();
    await button(page, "Create a join token").click();
    const line = await page.getByRole("dialog").locator("code").innerText();
    await page.keyboard.press("Escape");
    await second.varve("cluster", "join", line.split(/\s+/)[3] ?? "", ...(await endpoint(2)));
    await startHost(witness, "w", here);
    const { token } = JSON.parse(await site.varve("cluster", "token", "--witness", "--json"));
    await witness.varve("cluster", "join", token, "--witness", ...(await endpoint(3)));

    const row = page.getByRole("listitem").filter({ hasText: "h2" });
    await row.getByRole("button", { name: "Maintenance" }).click();
    await submit(page);
    await row.getByRole("button", { name: "End maintenance" }).click();
    await expect(row.getByText("maintenance", { exact: true })).toHaveCount(0);

    const pool = await here.directory("pool");
    await site.varve("pool", "create", "main", pool, "--shared");
    await site.varve("disk", "import", "main/web", await here.image("web"));
    await here.give(pool);
    const domain = await here.define("web", await site.varve("disk", "path", "web"));
    await site.varve("vm", "add", "web", `libvirt:${domain}`);
    await page.goto(new URL("/vms/web", url).href);
    await button(page, "Start").click();
    await expect(notices(page)).toContainText("Started web.");
    await expect(button(page, "Stop")).toBeVisible();
    await choose(page, "Migrate");
    await submit(page);
    await expect(notices(page)).toContainText("web now runs on h2.");
    expect(await there.virsh("domstate", "web")).toBe("running");

    await page.getByRole("link", { name: "Cluster" }).click();
    await second.stop("SIGKILL");
    await there.kill();
    await expect(row.getByText("down", { exact: true })).toBeVisible();
    await row.getByRole("button", { name: "Take over" }).click();
    await expect(page.getByRole("dialog")).toContainText("varve host takeover h2 --restart");
    await submit(page);
    await expect(notices(page)).toContainText("h1 took over 1 disk");
  } finally {
    await there.remove();
    await Promise.all([second.remove(), witness.remove(), here.remove()]);
  }
});
