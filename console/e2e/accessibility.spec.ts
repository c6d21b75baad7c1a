// SPDX-License-Identifier: Apache-2.0
import { expect } from "@playwright/test";
import { findings } from "./findings";
import { button, SCREENS, test } from "./site";

for (const [colorScheme, width] of [
  ["light", 1280],
  ["dark", 360],
] as const) {
  test(`every screen is accessible and fits: ${colorScheme}, ${width} px`, async ({
    admin: page,
    demo,
  }) => {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 800 });
    for (const [name, path, text] of SCREENS) {
      await page.goto(demo.origin + path);
      await expect(page.getByText(text).first()).toBeVisible();
      expect.soft(await findings(page), name).toEqual([]);
    }
    await page.goto(`${demo.origin}/vms/shop?select=midday`);
    for (const action of ["Take snapshot", "Protect", "Revert", "Delete"]) {
      await button(page, action).click();
      await expect(page.getByRole("dialog").locator("button[type=submit]")).toBeEnabled();
      expect.soft(await findings(page), action).toEqual([]);
      await page.keyboard.press("Escape");
    }
  });
}
