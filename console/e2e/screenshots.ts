// SPDX-License-Identifier: Apache-2.0
import { execFileSync } from "node:child_process";
import { expect, type Page } from "@playwright/test";
import { button, SCREENS, settled, test } from "./site";

const IN_DOCS = new Map<string, "light" | "dark">([
  ["overview", "light"],
  ["tree", "light"],
  ["vm-protection", "light"],
  ["map", "dark"],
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

test("images of the docs", async ({ admin: page, demo }) => {
  for (const screen of SCREENS) {
    const [name] = screen;
    const colorScheme = IN_DOCS.get(name);
    if (!colorScheme) continue;
    await page.emulateMedia({ colorScheme });
    await open(page, demo.origin, screen);
    const output = `../docs/images/console-${name}.png`;
    const path = await save(page, name, true);
    execFileSync("pngquant", ["--force", "--strip", "--output", output, "64", path]);
  }
});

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
