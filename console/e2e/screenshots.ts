// SPDX-License-Identifier: Apache-2.0
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { expect } from "@playwright/test";
import { button, SCREENS, settled, test } from "./site";

const ALL = "target/screenshots";
const DOCS = "../docs/images";
const IN_DOCS = [
  "tree-light-1280",
  "overview-light-1280",
  "vm-protection-light-1280",
  "map-dark-1280",
];

for (const colorScheme of ["light", "dark"] as const) {
  for (const width of [1280, 360]) {
    test(`screenshots: ${colorScheme}, ${width} px`, async ({ admin: page, demo }) => {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 800 });
      async function save(screen: string, fullPage: boolean) {
        await settled(page);
        const name = `${screen}-${colorScheme}-${width}`;
        const path = `${ALL}/${name}.png`;
        await page.screenshot({ path, fullPage });
        if (IN_DOCS.includes(name)) {
          mkdirSync(DOCS, { recursive: true });
          execFileSync("pngquant", [
            "--force",
            "--strip",
            "--output",
            `${DOCS}/console-${screen}.png`,
            "64",
            path,
          ]);
        }
      }
      for (const [name, path, text] of SCREENS) {
        await page.goto(demo.origin + path);
        await expect(page.getByText(text).first()).toBeVisible();
        if (name === "map") {
          await button(page, "Measure").click();
          await expect(page.getByRole("table")).toBeVisible();
          await page.getByRole("heading", { level: 1 }).click();
        }
        await save(name, true);
      }
      await page.goto(`${demo.origin}/vms/shop?select=midday`);
      for (const action of ["Protect", "Revert", "Delete"]) {
        await button(page, action).click();
        await save(action.toLowerCase(), false);
        await page.keyboard.press("Escape");
      }
      await button(page, "More actions for shop").click();
      await save("menu", false);
      await page.goto(`${demo.origin}/protection`);
      await button(page, "Restore backup/shop").click();
      await expect(page.getByLabel("New name")).toHaveValue("shop-restored");
      await save("restore", false);
    });
  }
}
