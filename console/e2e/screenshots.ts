// SPDX-License-Identifier: Apache-2.0

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type Page } from "@playwright/test";
import { findings } from "./findings";
import { Host } from "./host";
import { IMAGE_INDEX, type Navigation, navigation } from "./images";
import { button, SCREENS, settled, test } from "./site";

const IN_DOCS = new Map<string, "light" | "dark">([
  ["overview", "light"],
  ["tree", "light"],
  ["vm-protection", "light"],
  ["map", "dark"],
  ["timeline", "light"],
  ["protection", "light"],
  ["cluster", "light"],
  ["activity", "light"],
  ["schedules", "light"],
]);

async function open(page: Page, origin: string, [name, path, text]: (typeof SCREENS)[number]) {
  await page.goto(origin + path);
  await expect(page.getByText(text).first()).toBeVisible();
  if (name === "tree") {
    // What each delete frees arrives after the tree.
    await expect(page.getByRole("list", { name: "Snapshot tree" })).not.toContainText("–");
  } else if (name === "map") {
    await button(page, "Measure").click();
    await expect(page.getByRole("table")).toBeVisible();
    await page.getByRole("heading", { level: 1 }).click();
  }
}

async function save(page: Page, name: string, fullPage: boolean): Promise<string> {
  await settled(page);
  const path = `target/screenshots/${name}.png`;
  await page.screenshot({ path, fullPage });
  return path;
}

for (const colorScheme of ["light", "dark"] as const) {
  for (const width of [1280, 360]) {
    test(`screenshots: ${colorScheme}, ${width} px`, async ({ admin: page, demo }) => {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 800 });
      const variant = `${colorScheme}-${width}`;
      for (const screen of SCREENS) {
        await open(page, demo.origin, screen);
        await save(page, `${screen[0]}-${variant}`, true);
      }
      await page.goto(`${demo.origin}/vms/shop?select=midday`);
      for (const action of ["Protect", "Revert", "Delete"]) {
        await button(page, action).click();
        await save(page, `${action.toLowerCase()}-${variant}`, false);
        await page.keyboard.press("Escape");
      }
      await button(page, "More actions for shop").click();
      await save(page, `menu-${variant}`, false);
      await page.goto(`${demo.origin}/protection`);
      await button(page, "Restore backup/shop").click();
      await expect(page.getByLabel("New name")).toHaveValue("shop-restored");
      await save(page, `restore-${variant}`, false);
    });
  }
}

/** A host with direct backups for two weeks, in one night of which an image was missing. */
async function withNights(use: (host: Host) => Promise<void>) {
  const host = new Host();
  try {
    await host.start();
    for (const name of ["db", "files", "mail", "shop"]) await host.libvirt.define(name);
    const rule = "vm protect --all --direct --pool main --keep 7d --to repo::offsite --libvirt";
    await once(host.site.daysAgo(14, ...rule.split(" "), host.libvirt.uri), "exit");
    const image = join(host.libvirt.folder, "images/mail.qcow2");
    for (let days = 13; days >= 0; days--) {
      if (days === 2) renameSync(image, `${image}.away`);
      await once(host.site.daysAgo(days, "upkeep"), "exit");
      if (days === 2) renameSync(`${image}.away`, image);
    }
    await use(host);
  } finally {
    await host.remove();
  }
}

// Runs after the tests above, because its backup holds the snapshot whose delete they preview.
test("images of the docs", async ({ admin: page, demo }) => {
  test.slow();
  const index: Record<string, Navigation> = {};
  async function publish(name: string) {
    const image = `console-${name}.png`;
    const path = await save(page, name, ["overview", "tree", "map"].includes(name));
    execFileSync("pngquant", [
      "--force",
      "--strip",
      "--output",
      `../docs/images/${image}`,
      "64",
      path,
    ]);
    index[image] = await navigation(page);
  }
  for (const screen of SCREENS) {
    const colorScheme = IN_DOCS.get(screen[0]);
    if (!colorScheme) continue;
    await page.emulateMedia({ colorScheme });
    await open(page, demo.origin, screen);
    await publish(screen[0]);
  }
  const { site } = demo;
  const password = join(site.folder, "password");
  writeFileSync(password, "correct-horse-battery", { mode: 0o600 });
  await site.varve(
    "repo",
    "add",
    "offsite",
    join(site.folder, "offsite"),
    "--password-file",
    password,
  );
  for (const vm of ["db", "shop"])
    await site.varve("backup", "create", `vm:${vm}`, "offsite", "--no-snapshot");
  await page.goto(`${demo.origin}/backups`);
  await button(page, /backups? of shop/).click();
  await publish("backups");
  await withNights(async (host) => {
    await host.logIn(page.context());
    await page.goto(`${host.origin}/runs`);
    await publish("runs");
  });
  writeFileSync(IMAGE_INDEX, JSON.stringify(index));
  execFileSync("node_modules/.bin/biome", ["format", "--write", IMAGE_INDEX]);
});

test("screenshots: 100 VMs, of which two are lost", async ({ page, context }) => {
  test.setTimeout(1_800_000);
  const host = new Host();
  try {
    await host.start();
    await host.logIn(context);
    for (let number = 1; number <= 100; number++) {
      const vm = await host.libvirt.define(
        `${["customer-portal-staging", "web", "db"][number % 3]}-${number}`,
      );
      const to = number <= 30 ? ["spare", "repo::offsite"] : [];
      if (number <= 90)
        await host.call("POST", "/protections", { vm, pool: "main", keep: "7d,4w", to });
    }
    rmSync(await host.site.varve("disk", "path", "main/web-1"));
    await host.libvirt.virsh("undefine", "db-2");
    const paths = [
      ...SCREENS.map(([, path]) => path).filter((path) => !/^.(vms|disks)/.test(path)),
      "/vms/web-1",

      "/vms/db-2",
      "/vms/web-4/timeline",
    ];
    for (const path of paths) {
      await page.goto(host.origin + path);
      for (const [colorScheme, width] of [
        ["light", 1280],
        ["dark", 360],
      ] as const) {
        await page.emulateMedia({ colorScheme });
        await page.setViewportSize({ width, height: 800 });
        await save(page, `large${path.replaceAll("/", "-")}-${width}`, true);
        expect.soft(await findings(page), `${path}, ${width} px`).toEqual([]);
      }
    }
  } finally {
    await host.remove();
  }
});
